/** What store-data-main.ts, which writes a fixture of stored data, shares with the tests that open it. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { childPath, text, type ZooKeeper } from "@vivarium/client";
import { NodeDisk, VirtualClock } from "@vivarium/core/runtime";
import { DelayQueue, PriorityQueue, Queue, ShardedQueue } from "@vivarium/recipes";
import { DataVolume } from "../commands/kubernetes/data-volume.ts";

export const HOUR_MS = 3_600_000;
export const SUPERUSER = { scheme: "digest", auth: "super:secret" };
/** Returns the ID of a digest login, as an ACL holds it. */
export const digestId = (login: string) =>
  `${login.split(":")[0]}:${createHash("sha1").update(login).digest("base64")}`;
export const SETTINGS = `initLimit=10
syncLimit=5
preAllocSize=0
extendedTypesEnabled=true
DigestAuthenticationProvider.superDigest=${digestId(SUPERUSER.auth)}`;
export const LIMITER = { limit: 3, perMs: 30 * HOUR_MS };

/** The contents of the files that a member has only in certain states. */
export const STATES = {
  digestAlarm: { state: "gap", zxid: 7, isCopied: true },
  digestAccepted: { zxid: 5, treeDigest: -2n },
  historyRefused: { lastZxid: 7, currentEpoch: 1, reason: "another cluster" },
  sessionSecret: { secret: "00ff", epoch: 1 },
  voteRestriction: { reason: "emptied", epochsLost: false },
  repair: { cause: "damage", reason: "log.1…", step: "sync", quarantine: "1", original: "1", epochsLost: false },
  lastBackup: 1_800_000_000_000,
} as const;

export function podVolume(dataDir: string): DataVolume {
  const paths = { dataDir, dataLogDir: dataDir, configFile: join(dataDir, "conf", "zoo.cfg") };
  return new DataVolume({ disk: new NodeDisk(), clock: new VirtualClock(), id: 1, source: "", ...paths });
}

/** Each kind of queue, with the options of `put` that it stores. */
export function queuesOf(zk: ZooKeeper, settings: { retryDelayMs?: number; maxAttempts?: number } = {}) {
  const options = { codec: text, holder: "old", maxRetryDelayMs: HOUR_MS, onError: () => {}, ...settings };
  const fifo = new Queue(zk, "/queues/fifo", options);
  const kazoo = new PriorityQueue(zk, "/queues/kazoo", { ...options, format: "kazoo" });
  const priority = new PriorityQueue(zk, "/queues/priority", options);
  const delay = new DelayQueue(zk, "/queues/delay", options);
  const sharded = new ShardedQueue(zk, "/queues/sharded", options);
  return {
    fifo: { queue: fifo, put: (value: string) => fifo.put(value, { id: value }) },
    kazoo: { queue: kazoo, put: (value: string) => kazoo.put(value, { priority: value === "urgent" ? 6 : 7 }) },
    priority: {
      queue: priority,
      put: (value: string) => priority.put(value, { id: value, priority: value === "urgent" ? -8 : -7 }),
    },
    delay: { queue: delay, put: (value: string) => delay.put(value, { id: value, delayMs: 0 }) },
    sharded: { queue: sharded, put: (value: string) => sharded.put(value) },
  };
}

/** Describes each node of a subtree in one line. */
export async function listNodes(zk: ZooKeeper, path: string): Promise<string[]> {
  const [{ data, stat }, { acl }, { children }] = await Promise.all([
    zk.getData(path),
    zk.getACL(path),
    zk.getChildren(path),
  ]);
  const entries = acl.map(({ id, perms }) => `${id.scheme}:${id.id}:${perms}`);
  const line = `${path} ${JSON.stringify(data?.toString("latin1"))} ${entries} ${Object.values(stat)}`;
  // A server writes its own membership when it starts.
  const names = children.filter((name) => childPath(path, name) !== "/zookeeper/config").sort();
  return [line, ...(await Promise.all(names.map((name) => listNodes(zk, childPath(path, name))))).flat()];
}
