import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { DataDirectories, readWatermark } from "@vivarium/server/internal/storage";
import { type Report, violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import { BOTH_VOLUMES, LOG_VOLUME } from "../ensemble/zoo-cfg.ts";
import { type Files, offlineDisk } from "../environment/offline-disk.ts";
import type { Simulation } from "../environment/simulation.ts";
import { DATA_FILE, LOG, SNAPSHOT, snapshotsOf, zxidInName } from "./damage.ts";

export interface CommonDamageOptions {
  readonly sim: Simulation;
  readonly servers: readonly ServerNode[];
  /** The number of voters. They are the first entries of `servers`. */
  readonly voters: number;
  readonly report: Report;
}

/** A way to lose transactions, as the files that it makes unavailable and what the server finds in their place. */
interface Cause {
  readonly description: string;
  readonly scope: RegExp;
  readonly replacement: (content: Uint8Array) => Uint8Array | null;
}

const LATE_MOUNT: Cause = { description: "without its log volume", scope: LOG_VOLUME, replacement: () => null };
const CAUSES: readonly Cause[] = [
  { description: "without its logs", scope: LOG, replacement: () => null },
  { description: "with logs that read as zeros", scope: LOG, replacement: ({ length }) => new Uint8Array(length) },
];

/**
 * One cause that damages the files of all servers at once, and that the operator removes later. No leader can exist in
 * the meantime, so no server may change a file, and one restart must bring everything back.
 */
export class CommonDamage {
  readonly #options: CommonDamageOptions;
  /** The files of each affected server, before and after the damage. */
  readonly #affected = new Map<
    ServerNode,
    { readonly scope: RegExp; readonly intact: Files; readonly damaged: Files }
  >();

  constructor(options: CommonDamageOptions) {
    this.#options = options;
  }

  get isActive(): boolean {
    return this.#affected.size > 0;
  }

  /**
   * Cuts the power to all servers and damages their files. Completes before the next simulated event.
   *
   * @returns false if no file was damaged, because a quorum would have been left without detectable damage
   */
  async inject(): Promise<boolean> {
    const { sim, servers, voters } = this.#options;
    sim.trace.add("-", "fault", "the power fails everywhere");
    for (const server of servers) server.powerOff();
    const victims = [];
    for (const server of servers) if (await needsItsLog(server)) victims.push(server);
    if (2 * victims.filter(({ id }) => id <= voters).length < voters) return false;
    const { dataDir, dataLogDir } = (victims[0] as ServerNode).config;
    const { description, scope, replacement } = dataDir === dataLogDir ? sim.rng("incidents").pick(CAUSES) : LATE_MOUNT;
    for (const server of victims) {
      const { disk } = server.machine;
      sim.trace.add(server.name, "fault", `will start ${description}`);
      const intact = disk.contents();
      for (const [path, content] of intact) {
        if (DATA_FILE.test(path) && scope.test(path)) disk.setContent(path, replacement(content));
      }
      this.#affected.set(server, { scope, intact, damaged: disk.contents() });
      server.alarmCauses.add("damage");
      // A standalone server exits, and its supervisor keeps restarting it.
      server.onStartRefused = () => server.isDamaged;
    }
    return true;
  }

  /** Kills the affected servers, checks that they have changed no file, and removes the damage. Returns those servers. */
  undo(): ServerNode[] {
    const servers = [...this.#affected.keys()];
    for (const [server, { scope, intact, damaged }] of this.#affected) {
      const { name, machine } = server;
      server.kill();
      const changed = changedFile(damaged, machine.disk.contents());
      if (changed !== undefined) {
        this.#options.report(violation("a refusal changes no data file", `${name} has changed ${changed}`, name));
      }
      this.#options.sim.trace.add(name, "fault", "has all its files again");
      for (const [path, content] of intact) {
        if (DATA_FILE.test(path) && scope.test(path)) machine.disk.setContent(path, content);
      }
      server.alarmCauses.delete("damage");
    }
    this.#affected.clear();
    return servers;
  }
}

/**
 * Whether the server knows that it had transactions after its newest snapshot. Otherwise it cannot notice that its log
 * is gone, and neither could Apache ZooKeeper.
 */
async function needsItsLog(server: ServerNode): Promise<boolean> {
  if (server.starts === 0) return false;
  const files = server.machine.disk.contents();
  const { snapshots } = new DataDirectories(server.config);
  const { watermark } = await readWatermark(offlineDisk(files), { snapshots, logs: snapshots });
  const [newest] = snapshotsOf(files);
  return newest !== undefined && watermark !== null && watermark.zxid > zxidInName(newest);
}

/** Returns a file that differs. A server may remove the temporary file of an interrupted snapshot. */
function changedFile(before: Files, after: Files): string | undefined {
  const isUnfinishedSnapshot = (path: string): boolean =>
    !SNAPSHOT.test(path) && basename(path).startsWith("snapshot.");
  return [...before.keys(), ...after.keys()].find(
    (path) =>
      BOTH_VOLUMES.test(path) && !isUnfinishedSnapshot(path) && !isDeepStrictEqual(before.get(path), after.get(path)),
  );
}
