/**
 * Conditional requests (If-Match and If-None-Match) as compare-and-set. An ETag starts with the znode's mzxid and data
 * version. The server compares only the version, so the gateway first compares the mzxid to detect a znode that was
 * deleted and recreated.
 */
import { BadVersionError, NodeExistsError, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";
import { etagOf, statHeaders, statJson } from "./node-json.ts";
import { Problem } from "./problem.ts";

const ANY_VERSION = -1;

/** Whether one of the listed ETags is `etag`. Weak ETags match too, because compressing proxies weaken them. */
export function matchesEtag(ifNoneMatch: string | undefined, etag: string): boolean {
  if (ifNoneMatch === undefined) return false;
  const tags = ifNoneMatch.split(",").map((tag) => tag.trim().replace(/^W\//, ""));
  return tags.includes("*") || tags.includes(etag);
}

/**
 * Whether a write has `If-None-Match: *`, which means create only.
 * @throws Problem 412 for any other value
 */
export function isCreateOnly(ifNoneMatch: string | undefined): boolean {
  if (ifNoneMatch === undefined) return false;
  if (ifNoneMatch.trim() === "*") return true;
  throw new Problem(412, "If-None-Match on a write must be *, which creates the node only if it does not exist.");
}

/**
 * Runs a write conditionally on `ifMatch`.
 * @throws Problem 412, with the znode's current Stat
 */
export async function ifMatches<T>(
  { zk, path, ifMatch }: { zk: ZooKeeper; path: string; ifMatch: string | undefined },
  write: (version: number) => Promise<T>,
): Promise<T> {
  if (ifMatch === undefined) return write(ANY_VERSION);
  try {
    return await write(await versionOf(zk, path, ifMatch.trim()));
  } catch (error) {
    if (error instanceof BadVersionError || error instanceof NoNodeError) throw await preconditionFailed(zk, path);
    throw error;
  }
}

/**
 * Runs a create that requires the znode not to exist.
 * @throws Problem 412
 */
export async function ifAbsent<T>(zk: ZooKeeper, path: string, write: () => Promise<T>): Promise<T> {
  try {
    return await write();
  } catch (error) {
    if (error instanceof NodeExistsError) throw await preconditionFailed(zk, path);
    throw error;
  }
}

async function versionOf(zk: ZooKeeper, path: string, ifMatch: string): Promise<number> {
  if (ifMatch === "*") return ANY_VERSION;
  // The hash is ignored, so that a change of the children or of the ACL is no conflict.
  const [, mzxid, version] = /^(?:W\/)?"(\d+)\.(-?\d+)(?:\.[0-9a-f]+)?"$/.exec(ifMatch) ?? [];
  if (version === undefined) {
    throw new Problem(412, `If-Match ${ifMatch} is not a valid ETag: send the one returned with the node.`);
  }
  const matches = (stat: Stat) => String(stat.mzxid) === mzxid && String(stat.version) === version;
  if (matches(await requireStat(zk, path))) return Number(version);
  // This server may lag behind the server that produced the ETag.
  await zk.sync(path);
  if (matches(await requireStat(zk, path))) return Number(version);
  throw await preconditionFailed(zk, path);
}

async function requireStat(zk: ZooKeeper, path: string): Promise<Stat> {
  const stat = await zk.exists(path);
  if (stat === null) throw await preconditionFailed(zk, path);
  return stat;
}

async function preconditionFailed(zk: ZooKeeper, path: string): Promise<Problem> {
  const stat = await zk.exists(path);
  if (stat === null) return new Problem(412, `Node ${path} does not exist.`, { members: { code: "NONODE", path } });
  return new Problem(412, `Node ${path} does not match the precondition; its current ETag is ${etagOf(stat)}.`, {
    members: { code: "BADVERSION", path, stat: statJson(stat) },
    headers: statHeaders(stat),
  });
}
