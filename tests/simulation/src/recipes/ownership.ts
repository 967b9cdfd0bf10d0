/** Checks, for all recipes, that a client never mistakes another session's ephemeral node for its own. */
import { zxidHex } from "@vivarium/core/protocol";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { hex } from "../checkers/model.ts";
import { violation } from "../checkers/violation.ts";

/** The data of a revocation request, which any client may write to a holder's node. */
const REVOCATION = "__REVOKE__";
/** Matches a ticket in the queue of a contended node, and captures the path of that queue. */
const TICKET = /^(.*\/_vivarium-\w+\.waiters)\/[^/]+$/;

/**
 * An ephemeral node may be deleted or written only by its own session, or by a later session of the same `ZooKeeper`
 * instance, which cleans up after the session that it abandoned. A client that has joined the queue of a contended node
 * may also delete tickets from it, which is how it passes a stalled writer. A ticket grants no exclusive right.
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
    const joinedQueues = new Set<string>();
    for (const { zxid, sessionId, effects } of transactions) {
      for (const effect of effects) {
        const { kind, path } = effect;
        if (effect.kind === "create") owners.set(path, effect.owner);
        const owner = owners.get(path) ?? 0n;
        const queue = TICKET.exec(path)?.[1];
        if (queue !== undefined && kind === "create") joinedQueues.add(`${sessionId} ${queue}`);
        const ownSessions = [sessionId, ...(this.#predecessors.get(sessionId) ?? [])];
        if (owner === 0n || ownSessions.includes(owner)) continue;
        if (kind === "delete" && ownSessions.some((id) => joinedQueues.has(`${id} ${queue}`))) continue;
        if (effect.kind === "delete" ? this.#evictedPaths.has(path) : effect.data === REVOCATION) continue;
        const message = `0x${zxidHex(zxid)} is a ${kind} of ${path} by 0x${hex(sessionId)}, but 0x${hex(owner)} owns it`;
        report(violation("no session changes another session's node", message, path));
      }
    }
  }
}
