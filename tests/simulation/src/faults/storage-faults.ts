import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Damage, DamagedDataError, type StorageError, WATERMARK_FILE } from "@vivarium/server/internal/storage";
import { RESTRICTION_PATH, type ServerNode } from "../ensemble/server-node.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";
import { drawDamage, type FileDamage, isBeyondWatermark, leavesPlausibleEpoch, logsOf, usedPart } from "./damage.ts";

interface InjectedDamage extends FileDamage {
  readonly original: Uint8Array;
  /** Whether it affects a log record beyond the watermark. */
  readonly isInTail: boolean;
}

/**
 * Damages files of running and stopped servers. Only a fixed minority of the voters, and the observers, are ever
 * affected, so the ensemble must lose nothing and recover by itself. A standalone server must refuse to start instead.
 *
 * Four cases cannot be detected by design, and are not injected:
 *
 * - Lost sectors beyond the watermark (the zxid up to which the log is recorded as durable) look like a write torn by a
 *   power failure, and are truncated. A standalone server also truncates a record with a flipped bit there.
 * - A deleted `voteRestriction` file looks like the end of the restriction.
 * - Damage to the watermark file is harmless alone, but hides any other damage.
 * - An epoch file that turns into a higher number looks like one that Apache ZooKeeper wrote. One that falls back
 *   before the watermark has recorded its new value looks like an interrupted update. The format has no checksum.
 */
export class StorageFaults {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** The damage done to each server that may be affected, oldest first. */
  readonly #injected = new Map<ServerNode, InjectedDamage[]>();

  /** @param voters The number of voters. They are the first entries of `servers`. */
  constructor(sim: Simulation, servers: readonly ServerNode[], voters: number) {
    this.#sim = sim;
    this.#rng = sim.rng("damage");
    const first = this.#rng.int(voters);
    const minority = Math.max(1, (voters - 1) >> 1);
    for (const [at, server] of servers.entries()) {
      if (at < voters && (at + first) % voters >= minority) continue;
      this.#injected.set(server, []);
      server.onStartRefused = (error) =>
        error instanceof DamagedDataError
          ? this.#onStartRefused(server, error)
          : this.#wasDeletedDuringRecovery(server, error);
    }
  }

  /**
   * Damages one file of one server. Completes before the next simulated event.
   *
   * @returns the server, or null if the chosen damage is one of the excluded cases
   */
  async inject(): Promise<{ server: ServerNode; isNewestLog: boolean } | null> {
    const [server, injected] = this.#rng.pick([...this.#injected]);
    const { disk } = server.machine;
    const files = disk.contents();
    const damage = drawDamage(this.#rng, files);
    if (damage === null || (damage.path === RESTRICTION_PATH && damage.content === null)) return null;
    const isInTail = await isBeyondWatermark(damage, files);
    if (isInTail && !(damage.isBitFlip && server.config.isDistributed)) return null;
    // More damage could make a corrupt record look torn, or remove it.
    if (injected.some((earlier) => earlier.isInTail && earlier.path === damage.path)) return null;
    if (await leavesPlausibleEpoch(damage, files)) return null;
    const paths = [...injected, damage].map(({ path }) => basename(path));
    if (paths.length > 1 && paths.includes(WATERMARK_FILE)) return null;
    // Make the current watermark file durable. The check above relied on it, so a power failure must not bring back an
    // older version.
    for (const [path, content] of files) if (basename(path) === WATERMARK_FILE) disk.setContent(path, content);
    this.#sim.trace.add(server.name, "fault", `now has ${damage.description}`);
    injected.push({ ...damage, isInTail, original: files.get(damage.path) as Uint8Array });
    server.alarmCauses.add("damage");
    disk.setContent(damage.path, damage.content);
    return { server, isNewestLog: damage.path === logsOf(files)[0] };
  }

  /**
   * Gives one of the servers an empty disk. As the documentation requires, the operator sets `joinExistingCluster`, so
   * that the server does not vote before it has the data again.
   *
   * @returns the server, which is now down
   */
  replaceDisk(): ServerNode {
    const server = this.#rng.pick([...this.#injected.keys()]);
    this.#sim.trace.add(server.name, "fault", "gets an empty disk");
    server.replaceDisk();
    return server;
  }

  /**
   * Whether a start failed because an injected fault deleted a file after recovery had listed it. That causes an I/O
   * error; the next start detects the missing file.
   */
  #wasDeletedDuringRecovery(server: ServerNode, { file, cause }: StorageError): boolean {
    const injected = this.#injected.get(server) ?? [];
    const isMissing = (cause as NodeJS.ErrnoException | undefined)?.code === "ENOENT";
    return isMissing && injected.some(({ path, content }) => path === file && content === null);
  }

  /**
   * Handles a server that refuses to start: the operator restores the most recently damaged file. The server must then
   * have all its data, because a failed start must not destroy anything.
   *
   * @returns false if the server should have repaired itself. Everything except its epoch files can be recovered from
   *   peers.
   */
  #onStartRefused(server: ServerNode, { damage }: DamagedDataError): boolean {
    const { disk } = server.machine;
    const files = disk.contents();
    const injected = this.#injected.get(server) ?? [];
    const suspects = injected.filter(({ path }) => path.endsWith("Epoch") === (damage === Damage.epoch));
    const last = suspects.findLast(({ path, content }) => {
      const current = files.get(path);
      return current === undefined || content === null
        ? current === undefined && content === null
        : isDeepStrictEqual(usedPart(current), usedPart(content));
    });
    if (last === undefined) return false;
    this.#sim.trace.add(server.name, "fault", `the operator puts ${basename(last.path)} back`);
    disk.setContent(last.path, last.original);
    injected.splice(injected.indexOf(last), 1);
    return !server.config.isDistributed || damage === Damage.epoch;
  }
}
