import { CreateMode, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { QUOTA_PATH, quotaLimitsPath, quotaStatsPath, StatsTrack, UNLIMITED } from "@vivarium/core/protocol";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { enforcesQuotas } from "../quota-enforcement.ts";
import { notice, value } from "../results/result.ts";
import { type Command, command } from "./command.ts";
import { booleanFlag, integer, path, required, valueFlag } from "./parameters.ts";
import { type TaskContext, walk } from "./walk.ts";

/** The kinds of limit. Each name is both a flag of `setquota` and a field in the node that stores the limits. */
const LIMITS = ["count", "bytes", "countHardLimit", "byteHardLimit"] as const;

const NOT_ENFORCED =
  "Warning: the hard limit is stored, but this server does not enforce it. Set enforceQuota=true on all servers.";

const setquota = command({
  name: "setquota",
  topic: "quotas",
  description:
    "Limits the number of nodes and bytes in a subtree. A write that exceeds a hard limit fails, and one that exceeds a soft limit is logged. Both need enforceQuota=true on the servers.",
  args: { path: required(path) },
  flags: {
    count: valueFlag("n", integer("nodes", 1, 2 ** 31 - 1), "Soft limit on the number of nodes"),
    bytes: valueFlag("b", integer("bytes", 0), "Soft limit on the data size"),
    countHardLimit: valueFlag("N", integer("nodes", 1, 2 ** 31 - 1), "Hard limit on the number of nodes"),
    byteHardLimit: valueFlag("B", integer("bytes", 0), "Hard limit on the data size"),
  },
  example: "setquota -N 1000 -B 1000000 /app",
  writes: true,
  async *run(input, { zk, signal, progress }) {
    const { path } = input;
    if (LIMITS.every((name) => input[name] === undefined))
      throw new ShellUsageError("setquota: specify at least one of -n, -b, -N and -B.");
    if (path === "/" || path.startsWith(QUOTA_PATH)) throw new ShellUsageError(`${path} cannot have a quota.`);
    if ((await zk.exists(path, { signal })) === null) throw new ShellUsageError(`${path} does not exist.`);
    await rejectNestedQuota(zk, path, { signal, progress });
    const limits = (await read(zk, quotaLimitsPath(path), signal)) ?? noLimits();
    for (const name of LIMITS) {
      const limit = input[name];
      if (limit !== undefined) limits[name] = limit;
    }
    await zk.create(quotaLimitsPath(path), limits.encode(), { makeParents: true, orSet: true, signal });
    const stats = (await read(zk, quotaStatsPath(path), signal)) ?? (await startCounting(zk, path, signal));
    for (const warning of warnings(limits, stats)) yield value({ warning }, warning);
    const setsHardLimit = input.countHardLimit !== undefined || input.byteHardLimit !== undefined;
    if (setsHardLimit && (await enforcesQuotas(zk, signal)) === false) yield notice(NOT_ENFORCED);
  },
});

function noLimits(): StatsTrack {
  const limits = new StatsTrack();
  for (const name of LIMITS) limits[name] = UNLIMITED;
  return limits;
}

/** Creates the stats node, which makes the servers compute the subtree's usage, and returns that usage. */
async function startCounting(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<StatsTrack> {
  const zero = new StatsTrack();
  zero.count = 0;
  zero.bytes = 0;
  await zk.create(quotaStatsPath(path), zero.encode(), { mode: CreateMode.PERSISTENT, signal });
  return (await read(zk, quotaStatsPath(path), signal)) ?? zero;
}

function warnings(limits: StatsTrack, stats: StatsTrack): string[] {
  const exceeds = (limit: number, usage: number): boolean => limit !== UNLIMITED && limit < usage;
  const count = exceeds(limits.count, stats.count) || exceeds(limits.countHardLimit, stats.count);
  const bytes = exceeds(limits.bytes, stats.bytes) || exceeds(limits.byteHardLimit, stats.bytes);
  return [
    ...(count ? [`[Warning]: the count quota you create is less than the existing count:${stats.count}`] : []),
    ...(bytes ? [`[Warning]: the bytes quota you create is less than the existing bytes:${stats.bytes}`] : []),
  ];
}

/**
 * Checks that the new quota would not be nested.
 *
 * @throws ShellUsageError if an ancestor or descendant has a quota
 */
async function rejectNestedQuota(zk: ZooKeeper, path: string, { signal, progress }: TaskContext): Promise<void> {
  const names = path.split("/").slice(1, -1);
  const ancestors = names.map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
  for (const ancestor of ancestors) {
    if ((await zk.exists(quotaLimitsPath(ancestor), { signal })) === null) continue;
    throw new ShellUsageError(`${path} has a parent ${ancestor} which has a quota`);
  }
  try {
    for await (const node of walk(zk, `${QUOTA_PATH}${path}`, { signal, progress })) {
      const limited = node.path.slice(QUOTA_PATH.length).replace(/\/zookeeper_limits$/, "");
      if (node.path !== quotaLimitsPath(limited) || limited === path) continue;
      throw new ShellUsageError(`${path} has a child ${limited} which has a quota`);
    }
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
  }
}

async function read(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<StatsTrack | undefined> {
  try {
    return StatsTrack.parse((await zk.getData(path, { signal })).data);
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  }
}

const listquota = command({
  name: "listquota",
  topic: "quotas",
  description: "Shows a subtree's quota and current usage.",
  args: { path: required(path) },
  flags: {},
  example: "listquota /app",
  async *run({ path }, { zk, signal }) {
    yield notice(`absolute path is ${quotaLimitsPath(path)}`);
    const limits = await read(zk, quotaLimitsPath(path), signal);
    const stats = await read(zk, quotaStatsPath(path), signal);
    if (limits === undefined || stats === undefined) {
      yield notice(`quota for ${path} does not exist.`);
      return;
    }
    const fields = { path, ...Object.fromEntries(LIMITS.map((name) => [name, limits[name]])) };
    yield value({ quota: fields }, `Output quota for ${path} ${limits}`);
    yield value({ stat: { path, count: stats.count, bytes: stats.bytes } }, `Output stat for ${path} ${stats}`);
  },
});

const delquota = command({
  name: "delquota",
  topic: "quotas",
  description: "Removes a subtree's quota, or only the selected limit.",
  args: { path: required(path) },
  flags: {
    count: booleanFlag("n", "Remove the soft node limit"),
    bytes: booleanFlag("b", "Remove the soft byte limit"),
    countHardLimit: booleanFlag("N", "Remove the hard node limit"),
    byteHardLimit: booleanFlag("B", "Remove the hard byte limit"),
  },
  example: "delquota /app",
  writes: true,
  async *run(input, { zk, signal }) {
    const { path } = input;
    const selectedLimits = LIMITS.filter((name) => input[name]);
    if (selectedLimits.length > 1) throw new ShellUsageError("delquota: specify at most one of -n, -b, -N and -B.");
    const limits = await read(zk, quotaLimitsPath(path), signal);
    if (limits === undefined) {
      yield value(null, `Quota does not exist for ${path}`);
      return;
    }
    if (selectedLimits.length > 0) {
      for (const name of selectedLimits) limits[name] = UNLIMITED;
      await zk.setData(quotaLimitsPath(path), limits.encode(), { signal });
      return;
    }
    await zk.delete(quotaLimitsPath(path), { ifExists: true, signal });
    await zk.delete(quotaStatsPath(path), { ifExists: true, signal });
    await deleteEmpty(zk, path, signal);
  },
});

/** Deletes the intermediate nodes under /zookeeper/quota that no longer have children. */
async function deleteEmpty(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<void> {
  for (let ancestor = path; ancestor !== ""; ancestor = ancestor.slice(0, ancestor.lastIndexOf("/"))) {
    const stat = await zk.exists(`${QUOTA_PATH}${ancestor}`, { signal });
    if (stat !== null && stat.numChildren > 0) return;
    await zk.delete(`${QUOTA_PATH}${ancestor}`, { ifExists: true, signal });
  }
}

/**
 * Quota commands. Two nodes under /zookeeper/quota hold the limits and the current usage of a subtree. The client
 * creates both; the servers update the usage and enforce hard limits if configured to. Quotas cannot be nested.
 */
export const quotas: readonly Command[] = [setquota, listquota, delquota];
