/** The situations in which the power is cut: how to cause each one, and how to see that a server is in it. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { CreateRequest, OPEN_ACL_UNSAFE, OpCode } from "@vivarium/core/protocol";
import { CheckingClient, type EnsembleMember, fourLetterWord } from "@vivarium/test-support/processes";
import { type Cluster, until } from "./cluster.ts";
import { dataLogDirOf, syncFileSystem } from "./volumes.ts";

/** Whether the target is in the situation. It is called while the target's disk holds back a flush. */
export type Detector = (flush: { zeroBytes: number }) => boolean | Promise<boolean>;

export interface Situation {
  readonly name: string;
  /** The approximate number of disk flushes during the situation. The cut interrupts a random one. */
  readonly flushes: number;
  /** The disk whose flushes show the situation, if the log has its own. Default: either. */
  readonly disk?: "data" | "log";
  /** The role that the target must have. Default: any. */
  readonly role?: "leader" | "follower";
  /** Whether the situation can occur only until the target serves clients. */
  readonly isBeforeServing?: boolean;
  begin(cluster: Cluster, target: EnsembleMember): Promise<Detector>;
}

/** Small enough that the log writer writes zeros ahead, and large enough to use them up quickly. */
const SMALL_WRITES = { window: 1, sizeBytes: 3500 };
const ZEROS_AHEAD_MIN_BYTES = 200 * 1024;
/** More than `commitLogCount`. */
const WRITES_FOR_SNAP = 2000;
const LIST_TIMEOUT_MS = 100;

export const STANDALONE_SITUATIONS: readonly Situation[] = [
  {
    name: "single writes",
    disk: "log",
    flushes: 40,
    async begin(cluster, target) {
      await cluster.flood(target, 10, SMALL_WRITES);
      return () => true;
    },
  },
  {
    name: "zeros ahead",
    disk: "log",
    flushes: 2,
    async begin(cluster, target) {
      await cluster.flood(target, 10, SMALL_WRITES);
      return ({ zeroBytes }) => zeroBytes >= ZEROS_AHEAD_MIN_BYTES;
    },
  },
  {
    name: "pipelined writes",
    disk: "log",
    flushes: 40,
    async begin({ load }) {
      const before = load.counts.acknowledged;
      load.resumeWriters();
      return () => load.counts.acknowledged > before;
    },
  },
  {
    name: "snapshot",
    disk: "data",
    flushes: 6,
    async begin({ load }, target) {
      load.resumeWriters();
      return () => hasFile(filesOf(target), /^snapshot\..*\.tmp$/);
    },
  },
  {
    name: "log roll",
    disk: "log",
    flushes: 4,
    async begin({ load }, target) {
      const before = readdirSync(logsOf(target));
      load.resumeWriters();
      return async () => (await list(logsOf(target))).some((name) => name.startsWith("log.") && !before.includes(name));
    },
  },
  {
    // After SIGKILL, the server recovers writes that are only in the page cache.
    name: "recovery",
    flushes: 6,
    isBeforeServing: true,
    async begin(cluster, target) {
      cluster.load.resumeWriters();
      await cluster.flood(target, 10, SMALL_WRITES);
      await cluster.ensemble.kill(target.id);
      cluster.start(target);
      return () => true;
    },
  },
];

export const ENSEMBLE_SITUATIONS: readonly Situation[] = [
  ...STANDALONE_SITUATIONS,
  {
    name: "DIFF",
    flushes: 6,
    role: "follower",
    isBeforeServing: true,
    async begin(cluster, target) {
      await cluster.ensemble.kill(target.id);
      await cluster.flood(await cluster.ensemble.leader(), 20, SMALL_WRITES);
      await cluster.stopClients();
      return rejoin(cluster, target, "diff_count");
    },
  },
  {
    name: "SNAP",
    flushes: 12,
    role: "follower",
    isBeforeServing: true,
    async begin(cluster, target) {
      await cluster.ensemble.kill(target.id);
      await cluster.flood(await cluster.ensemble.leader(), WRITES_FOR_SNAP);
      await cluster.stopClients();
      return rejoin(cluster, target, "snap_count");
    },
  },
  {
    name: "TRUNC",
    flushes: 12,
    role: "leader",
    isBeforeServing: true,
    async begin(cluster, target) {
      const followers = cluster.ensemble.members.filter((member) => member !== target);
      const client = await CheckingClient.connect({ port: target.port });
      for (const { process } of followers) process?.signal("SIGSTOP");
      // The writer's model would report this znode if it ever appeared.
      const path = `/w0/never-committed-${client.session.id}`;
      const request = { path, data: new Uint8Array(2000), acl: OPEN_ACL_UNSAFE, flags: 0 };
      client.request(OpCode.create, CreateRequest, request).catch(() => {});
      await until("the leader logs a write", () =>
        pathsOf(logsOf(target), "log.").some((log) => readFileSync(log).includes(path)),
      );
      await cluster.ensemble.killAll();
      await cluster.startAndWait(followers);
      // Only the target has that write, so a sync without a snapshot is a TRUNC.
      return rejoin(cluster, target, "diff_count");
    },
  },
  {
    name: "reconfig",
    disk: "data",
    flushes: 30,
    async begin(cluster, target) {
      cluster.load.resumeWriters();
      cluster.keepReconfiguring();
      return () => hasFile(target.directory, /^zoo\.cfg.*\.(next|tmp)$/);
    },
  },
  {
    name: "repair",
    disk: "data",
    flushes: 30,
    role: "follower",
    isBeforeServing: true,
    async begin(cluster, target) {
      await cluster.ensemble.kill(target.id);
      cluster.damaged = target;
      for (const path of pathsOf(filesOf(target), "snapshot.")) writeFileSync(path, "damaged");
      await syncFileSystem(target);
      cluster.start(target);
      return () => hasFile(filesOf(target), /^repair$/);
    },
  },
];

/** Starts the target, and detects its sync by one of the leader's counters. */
async function rejoin(cluster: Cluster, target: EnsembleMember, metric: string): Promise<Detector> {
  const { port } = await cluster.ensemble.leader();
  const read = async () => Number(new RegExp(`zk_${metric}\\t(\\d+)`).exec(await fourLetterWord(port, "mntr"))?.[1]);
  const before = await read();
  cluster.start(target);
  return async () => (await read().catch(() => before)) > before;
}

const filesOf = ({ dataDir }: EnsembleMember) => join(dataDir, "version-2");
const logsOf = (member: EnsembleMember) => join(dataLogDirOf(member), "version-2");

function pathsOf(directory: string, prefix: string): string[] {
  const names = readdirSync(directory).filter((name) => name.startsWith(prefix));
  return names.map((name) => join(directory, name));
}

/** Returns no names if the directory is locked by an operation that waits for the held flush. */
function list(directory: string): Promise<string[]> {
  return Promise.race([readdir(directory), delay(LIST_TIMEOUT_MS, [])]);
}

async function hasFile(directory: string, pattern: RegExp): Promise<boolean> {
  return (await list(directory)).some((name) => pattern.test(name));
}
