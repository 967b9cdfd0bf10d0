/** Checks, for all recipes, that a client never mistakes another session's ephemeral node for its own. */
import { zxidHex } from "@vivarium/core/protocol";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { hex } from "../checkers/model.ts";
import { violation } from "../checkers/violation.ts";

/** The data of a revocation request, which any client may write to a holder's node. */
const REVOCATION = "__REVOKE__";

/**
 * An ephemeral node may be deleted or written only by its own session, or by a later session of the same `ZooKeeper`
 * instance, which cleans up after the session that it abandoned.
 */
export class OwnershipChecker {
  /** For each session, the sessions that the same `ZooKeeper` instance had before it. */
  readonly #predecessors = new Map<bigint, readonly bigint[]>();
  readonly #evictedPaths = new Set<string>();

  recordSession(sessionId: bigint, predecessors: readonly bigint[]): void {
    this.#predecessors.set(sessionId, [...predecessors]);
  }

  recordEviction(path: string): void {
    this.#evictedPaths.add(path);
  }

  check({ transactions, report }: CommittedHistory): void {
    const owners = new Map<string, bigint>();
    for (const { zxid, sessionId, effects } of transactions) {
      for (const effect of effects) {
        const { kind, path } = effect;
        if (effect.kind === "create") owners.set(path, effect.owner);
        const owner = owners.get(path) ?? 0n;
        if (owner === 0n || owner === sessionId || this.#predecessors.get(sessionId)?.includes(owner)) continue;
        if (effect.kind === "delete" ? this.#evictedPaths.has(path) : effect.data === REVOCATION) continue;
        const message = `0x${zxidHex(zxid)} is a ${kind} of ${path} by 0x${hex(sessionId)}, but 0x${hex(owner)} owns it`;
        report(violation("no session changes another session's node", message, path));
      }
    }
  }
}
