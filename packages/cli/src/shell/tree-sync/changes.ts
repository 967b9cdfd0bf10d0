import {
  type ACL,
  CreateMode,
  type MultiCreateOptions,
  OPEN_ACL_UNSAFE,
  RequestError,
  type ZooKeeper,
} from "@vivarium/client";
import { type BatchLimits, batches } from "@vivarium/core/base";
import { Perms } from "@vivarium/core/protocol";
import { mapPipelined } from "../commands/walk.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { escapeForTerminal, quoted } from "../language/tokens.ts";
import { failureText } from "../results/failure-text.ts";
import { aclEntry, dataFields } from "../results/json.ts";
import { type Result, value } from "../results/result.ts";
import type { Entry, LiveEntry } from "./live-tree.ts";
import { impliedSequence, raiseSequence, type SequenceContext } from "./sequences.ts";

/**
 * One step of a plan that makes a subtree match another. The steps are ordered so that an interrupted run can be
 * repeated safely. Data updates and deletes are conditional on the node's version, so they never overwrite a concurrent
 * change.
 */
export type Change = NodeChange | SequenceChange;

/** Raises the sequence counter of a node. */
interface SequenceChange {
  readonly what: "sequence";
  readonly path: string;
  readonly sequence: number;
}

type NodeChange =
  | { readonly what: "create"; readonly path: string; readonly after: Entry }
  | { readonly what: "set"; readonly path: string; readonly before: LiveEntry; readonly after: Entry }
  | { readonly what: "acl"; readonly path: string; readonly before: LiveEntry; readonly after: Entry }
  | { readonly what: "delete"; readonly path: string; readonly before: LiveEntry };

export interface CompareOptions {
  /** Whether to delete nodes that exist only in the live tree. */
  readonly prune: boolean;
}

const sameData = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  Buffer.compare(a ?? EMPTY_DATA, b ?? EMPTY_DATA) === 0;
const EMPTY_DATA = new Uint8Array();
const aclText = (acl: readonly ACL[] | undefined): string =>
  acl === undefined ? "" : acl.map(aclEntry).sort().join(",");

/**
 * Returns the changes that turn `live` into `desired`. Parents are created before their children and deleted after
 * them.
 */
export function changesBetween(
  desired: ReadonlyMap<string, Entry>,
  live: ReadonlyMap<string, LiveEntry>,
  { prune }: CompareOptions,
): Change[] {
  const changes: Change[] = [];
  const all = withParents(desired, live);
  for (const [path, after] of [...all].sort(byPath)) {
    const before = live.get(path);
    if (before === undefined) changes.push({ what: "create", path, after });
    else {
      if (!sameData(before.data, after.data)) changes.push({ what: "set", path, before, after });
      if (aclText(before.acl) !== aclText(after.acl)) changes.push({ what: "acl", path, before, after });
    }
  }
  for (const change of sequenceChanges(all, live)) changes.push(change);
  if (prune) {
    const extraneous = [...live].filter(([path]) => path !== "" && !all.has(path)).sort(byPath);
    for (const [path, before] of extraneous.reverse()) changes.push({ what: "delete", path, before });
  }
  return changes;
}

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/"));

/**
 * Yields a change for each counter that is still too low after the missing children are created. If an entry has no
 * counter, it is inferred from the names of the children.
 */
function* sequenceChanges(desired: ReadonlyMap<string, Entry>, live: ReadonlyMap<string, LiveEntry>): Iterable<Change> {
  const created = new Map<string, number>();
  const implied = new Map<string, number>();
  for (const path of desired.keys()) {
    if (path === "") continue;
    const parent = parentOf(path);
    if (!live.has(path)) created.set(parent, (created.get(parent) ?? 0) + 1);
    implied.set(parent, Math.max(implied.get(parent) ?? 0, impliedSequence(path)));
  }
  for (const [path, { sequence = implied.get(path) ?? 0 }] of desired) {
    const before = live.get(path);
    const reached = (before?.liveSequence ?? before?.sequence ?? 0) + (created.get(path) ?? 0);
    if (sequence > reached) yield { what: "sequence", path, sequence };
  }
}

/**
 * Adds an entry for each ancestor that `desired` only implies, so that every node is created by exactly one change.
 * Creating ancestors implicitly could leave a node empty until its data is written. Existing ancestors stay unchanged.
 */
function withParents(desired: ReadonlyMap<string, Entry>, live: ReadonlyMap<string, Entry>): Map<string, Entry> {
  const all = new Map(desired);
  for (const path of desired.keys()) {
    for (let at = path.lastIndexOf("/"); at !== -1; at = path.lastIndexOf("/", at - 1)) {
      const parent = path.slice(0, at);
      if (all.has(parent)) break;
      all.set(parent, live.get(parent) ?? { data: null });
      if (at === 0) break;
    }
  }
  return all;
}

const byPath = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number => (a < b ? -1 : 1);

/** Converts an entry's path, which is relative to `root`, to an absolute path. */
const absolutePath = (root: string, path: string): string => (root === "/" ? path || "/" : `${root}${path}`);

const MAX_PREVIEW_LENGTH = 60;

/** Formats a change for display, such as "+ /app/port  8080". */
export function showChange(root: string, change: Change): Result {
  const path = absolutePath(root, change.path);
  return value({ change: change.what, path }, changeText(change, quoted(path)));
}

function changeText(change: Change, path: string): string {
  switch (change.what) {
    case "create":
      return `+ ${path}  ${dataText(change.after)}${lifetimeText(change.after)}`;
    case "set":
      return `~ ${path}  ${dataText(change.before)} → ${dataText(change.after)}`;
    case "acl":
      return `~ ${path}  ACL: ${aclText(change.after.acl) || "world:anyone:cdrwa"}`;
    case "sequence":
      return `~ ${path}  next sequence number: ${change.sequence}`;
    case "delete":
      return `- ${path}`;
  }
}

function dataText(entry: Entry): string {
  const { data, encoding } = dataFields(entry.data);
  const all = data ?? "null";
  const shown = all.length > MAX_PREVIEW_LENGTH ? `${all.slice(0, MAX_PREVIEW_LENGTH)}…` : all;
  return `${encoding === undefined ? "" : "base64 "}${escapeForTerminal(shown).replaceAll("\n", "\\n")}`;
}

function lifetimeText({ lifetime }: Entry): string {
  if (lifetime === undefined) return "";
  return lifetime === "container" ? "  (container)" : `  (TTL ${lifetime.ttlMs} ms)`;
}

/**
 * Applies the changes under `root`. A counter that cannot be raised does not stop the other changes; it is reported at
 * the end.
 *
 * @throws ShellUsageError with the number of applied changes and how to continue
 */
export async function applyChanges(
  zk: ZooKeeper,
  root: string,
  planned: readonly Change[],
  context: SequenceContext,
): Promise<void> {
  const { signal, progress } = context;
  const masked = planned.find(writesMaskedHash);
  if (masked !== undefined) {
    throw new ShellUsageError(
      `Nothing was changed: the ACL for ${absolutePath(root, masked.path)} has a masked password hash (digest:USER:x), which no password matches. Copy or export the source with its ADMIN permission, or correct the ACL in an exported file.`,
    );
  }
  const { initial, finalAcls } = deferRestrictiveAcls(planned);
  const sequences = planned.filter((change) => change.what === "sequence");
  const total = initial.length + sequences.length + finalAcls.length;
  let done = 0;
  const applyAll = async (changes: readonly NodeChange[]) => {
    for (const batch of batches(changes, MULTI_LIMITS)) {
      if (await tryApplyBatch(zk, root, batch, signal)) done += batch.length;
      else for await (const _ of mapPipelined(batch, (change) => applyChange(zk, root, change, signal))) done++;
      progress.count(done, "changes made", total);
    }
  };
  const problems: string[] = [];
  const raise = (path: string, sequence: number) =>
    raiseSequence(zk, path, sequence, context).catch((error: Error) => {
      const isRejected = error instanceof ShellUsageError || (error instanceof RequestError && !error.mayHaveHappened);
      if (signal.aborted || !isRejected) throw error;
      problems.push(`The sequence counter of ${path} was not raised to ${sequence}: ${failureText(error)}`);
    });
  if (parentOf(root) !== "" && total > 0) await zk.ensurePath(parentOf(root), { signal });
  try {
    await applyAll(initial);
    // Raise the counters after the creates, because the server may delete a container that has a raised counter and no
    // children.
    for await (const _ of mapPipelined(sequences, ({ path, sequence }) => raise(absolutePath(root, path), sequence)))
      done++;
    // The subtree's root and its new ancestors may have sequential names, so raise the counters of their parents too.
    const isNew = planned.some(({ what, path }) => what === "create" && path === "");
    for (let path = root; isNew && path !== ""; path = parentOf(path)) {
      if (impliedSequence(path) > 0) await raise(parentOf(path) || "/", impliedSequence(path));
    }
    await applyAll(finalAcls);
  } catch (error) {
    if (total === 1 || !(error instanceof Error)) throw error;
    const hint = "Run the same command again to apply the remaining changes.";
    throw new ShellUsageError(
      `${signal.aborted ? "Interrupted." : failureText(error)}\nAt least ${done} of ${total} changes were applied. ${hint}`,
    );
  }
  if (problems.length === 0) return;
  throw new ShellUsageError(
    `${problems.join("\n")}\nThe nodes were written, but sequential creates there can reuse numbers or fail with NodeExists. Fix the cause and run the command again.`,
  );
}

/** A server replaces password hashes with "x" for clients without the ADMIN permission. */
function writesMaskedHash(change: Change): boolean {
  if (change.what !== "create" && change.what !== "acl") return false;
  return (change.after.acl ?? []).some(({ id }) => id.scheme === "digest" && id.id?.endsWith(":x"));
}

/**
 * Splits the changes into two phases. Creating children needs CREATE permission on the parent, and raising its counter
 * also needs DELETE. If a node's ACL grants these to no identity, the `initial` changes grant them temporarily to the
 * identities in that ACL, and the `finalAcls` changes set the real ACL.
 */
function deferRestrictiveAcls(changes: readonly Change[]): { initial: NodeChange[]; finalAcls: NodeChange[] } {
  const requiredPerms = new Map(
    changes.flatMap(({ path }) => (path === "" ? [] : [[parentOf(path), Perms.CREATE as number]])),
  );
  for (const { what, path } of changes) if (what === "sequence") requiredPerms.set(path, Perms.CREATE | Perms.DELETE);
  const finalAcls: NodeChange[] = [];
  const initial = changes
    .filter((change) => change.what !== "sequence")
    .map((change): NodeChange => {
      const needed = requiredPerms.get(change.path);
      if (needed === undefined || (change.what !== "create" && change.what !== "acl")) return change;
      const { path, after } = change;
      if (after.acl === undefined || after.acl.some(({ perms }) => (perms & needed) === needed)) return change;
      const open = { ...after, acl: after.acl.map(({ id, perms }) => ({ id, perms: perms | needed | Perms.ADMIN })) };
      finalAcls.push({ what: "acl", path, before: { ...open, version: 0 }, after });
      return { ...change, after: open };
    });
  return { initial, finalAcls };
}

/** Size limits for one multi, which blocks the server while it is applied. */
const MULTI_LIMITS: BatchLimits<NodeChange> = {
  maxItems: 500,
  maxBytes: 256 * 1024,
  bytesOf: (change) => Buffer.byteLength(change.path) + ("after" in change ? (change.after.data?.length ?? 0) : 0),
};

/**
 * Applies the changes in one multi. Returns false if none was applied. The caller then applies them individually, which
 * identifies the change that fails.
 */
async function tryApplyBatch(
  zk: ZooKeeper,
  root: string,
  changes: readonly NodeChange[],
  signal: AbortSignal,
): Promise<boolean> {
  // A multi cannot contain setACL.
  if (changes.length === 1 || changes.some(({ what }) => what === "acl")) return false;
  try {
    const multi = zk.multi();
    for (const change of changes) {
      const path = absolutePath(root, change.path);
      if (change.what === "delete") multi.delete(path, { version: change.before.version });
      else if (change.what === "set") multi.setData(path, change.after.data, { version: change.before.version });
      else multi.create(path, change.after.data, createOptions(change.after));
    }
    await multi.commit({ signal });
    return true;
  } catch (error) {
    if (error instanceof RequestError && !error.mayHaveHappened) return false;
    throw error;
  }
}

function applyChange(zk: ZooKeeper, root: string, change: NodeChange, signal: AbortSignal): Promise<unknown> {
  const path = absolutePath(root, change.path);
  if (change.what === "delete") return zk.delete(path, { version: change.before.version, signal });
  if (change.what === "set") return zk.setData(path, change.after.data, { version: change.before.version, signal });
  if (change.what === "acl") return zk.setACL(path, [...(change.after.acl ?? OPEN_ACL_UNSAFE)], { signal });
  return zk.create(path, change.after.data, { signal, ...createOptions(change.after) });
}

const createOptions = ({ acl, lifetime }: Entry): MultiCreateOptions => ({
  ...(acl === undefined ? {} : { acl: [...acl] }),
  ...(lifetime === "container" ? { mode: CreateMode.CONTAINER } : {}),
  ...(typeof lifetime === "object" ? { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: lifetime.ttlMs } : {}),
});
