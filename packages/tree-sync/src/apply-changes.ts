import { type BatchLimits, batches, toError } from "@vivarium/core/base";
import { type ACL, OPEN_ACL_UNSAFE, Perms, parentOf } from "@vivarium/core/protocol";
import { byPath, type Change, type NodeChange, resumes } from "./changes.ts";
import { type Entry, grants, isOpenAcl, sameAcl } from "./entry.ts";
import { raiseSequence } from "./sequences.ts";
import { asTemporary, isTemporary } from "./temporary-acl.ts";
import { type NodeStat, type TreeStore, TreeSyncError, type Write } from "./tree-store.ts";

export interface ApplyOptions {
  /** See {@link raiseSequence}. */
  readonly maxSequenceSteps?: number | undefined;
  /** Tells the user how to continue after a failure. */
  readonly advice?: string | undefined;
}

/**
 * Applies changes that `checkChanges` has accepted, in an order that allows an interrupted run to be repeated. A counter
 * that cannot be raised does not stop the other changes; it is reported at the end.
 *
 * Writes are conditional on the node's version. A version does not show that a node was deleted and recreated, so the
 * czxid is compared before each batch. ZooKeeper cannot make that comparison atomic with the write.
 *
 * @throws TreeSyncError with the number of applied changes and how to continue
 */
export async function applyChanges(
  store: TreeStore,
  planned: readonly Change[],
  { maxSequenceSteps, advice = "Run the same command again to apply the remaining changes." }: ApplyOptions = {},
): Promise<void> {
  const { revocations, remaining } = revokeReadersFirst(planned);
  const { initial, finalAcls } = deferRestrictiveAcls(remaining, await callerFor(store, planned));
  const sequences = planned.filter((change) => change.what === "sequence");
  const total = revocations.length + initial.length + sequences.length + finalAcls.length;
  let done = 0;
  const advance = (count: number) => {
    done += count;
    store.showProgress?.(done, "changes made", total);
  };
  const limits = { ...MULTI_LIMITS, maxItems: () => store.batchSize?.(MAX_MULTI_WRITES) ?? MAX_MULTI_WRITES };
  const problems: string[] = [];
  try {
    for (const batch of batches(revocations, limits)) await applyBatch(store, batch, advance);
    for (const batch of batches(initial, limits)) await applyBatch(store, batch, advance);
    // Raise the counters after the creates, because the server may delete a container that has a raised counter and no
    // children.
    await forEachPipelined(store, sequences, async ({ path, sequence }) => {
      try {
        await raiseSequence(store, path, sequence, maxSequenceSteps);
        advance(1);
      } catch (error) {
        if (!(error instanceof TreeSyncError) && store.refusalOf(error) === undefined) throw error;
        problems.push(
          `The sequence counter of ${path} was not raised to ${sequence}: ${store.describe(toError(error))}`,
        );
      }
    });
    await forEachPipelined(store, finalAcls, async ({ path, acl, aversion }) => {
      await store.setAcl(path, acl, aversion);
      advance(1);
    });
  } catch (error) {
    if (total === 1 && store.refusalOf(error) !== undefined) throw error;
    const warning =
      revocations.length + finalAcls.length === 0 && !planned.some(resumes)
        ? ""
        : " Until then, some ACLs may grant more permissions than in the source.";
    throw new TreeSyncError(
      `${store.describe(toError(error))}\nAt least ${done} of ${total} changes were applied. ${advice}${warning}`,
    );
  }
  if (problems.length === 0) return;
  throw new TreeSyncError(
    `${problems.join("\n")}\nThe nodes were written, but sequential creates there can reuse numbers or fail with NodeExists. Fix the cause first. ${advice}`,
  );
}

/** Asks for the caller's identity, but only if a temporary ACL needs it. */
export async function callerFor(store: TreeStore, changes: readonly Change[]): Promise<ACL["id"] | undefined> {
  return deferRestrictiveAcls(changes).finalAcls.length === 0 ? undefined : store.caller?.();
}

/**
 * Returns the steps of {@link applyChanges} that set an ACL which a later step replaces, for display in a plan.
 *
 * @param caller the result of {@link callerFor}
 */
export function temporaryAcls(
  changes: readonly Change[],
  caller?: ACL["id"],
): Extract<Change, { what: "create" | "acl" }>[] {
  const { revocations, remaining } = revokeReadersFirst(changes);
  const { initial, finalAcls } = deferRestrictiveAcls(remaining, caller);
  const deferred = new Set(finalAcls.map(({ path }) => path));
  const steps = [...revocations, ...initial.filter(({ path }) => deferred.has(path))];
  return steps.filter((change) => change.what === "create" || change.what === "acl");
}

/** Returns the writes for these changes if one multi can make them all. */
export function asOneMulti(changes: readonly Change[]): Write[] | undefined {
  const writable = changes.filter((change) => change.what !== "acl" && change.what !== "sequence");
  if (writable.length < changes.length || deferRestrictiveAcls(changes).finalAcls.length > 0) return undefined;
  return [...batches<NodeChange>(writable, MULTI_LIMITS)].length === 1 ? writable.map(writeOf) : undefined;
}

async function applyBatch(store: TreeStore, batch: readonly NodeChange[], advance: (count: number) => void) {
  const changes = await recheck(store, batch);
  advance(batch.length - changes.length);
  const applyOne = async (change: NodeChange) => {
    if (change.what === "create") await create(store, change.path, change.after);
    else if (change.what !== "acl") await store.commit([writeOf(change)]);
    else await store.setAcl(change.path, change.after.acl ?? OPEN_ACL_UNSAFE, change.before.stat.aversion);
    advance(1);
  };
  // A multi cannot contain setACL.
  const writable = changes.filter((change) => change.what !== "acl");
  if (changes.length <= 1 || writable.length < changes.length)
    return forEachPipelined(store, changes, afterDependencies(applyOne));
  try {
    await store.commit(writable.map(writeOf));
    advance(changes.length);
  } catch (error) {
    if (store.refusalOf(error) === undefined) throw error;
    // The multi may only have been too large. Otherwise, this stops at the change that fails.
    for (const change of changes) await applyBatch(store, [change], advance);
  }
}

/**
 * Creates a node. A create also carries the ACL, so the largest data fits only into a separate write. Until then the node
 * has a temporary ACL, by which a later run recognizes it. If that write is refused too, the node is deleted again.
 */
async function create(store: TreeStore, path: string, entry: Entry): Promise<void> {
  const { data, acl = OPEN_ACL_UNSAFE } = entry;
  try {
    return await store.commit([{ op: "create", path, entry }]);
  } catch (error) {
    if (data === null || store.refusalOf(error) !== "BADARGUMENTS") throw error;
  }
  const writable = isOpenAcl(acl) ? acl : withGrant(acl, Perms.WRITE | Perms.ADMIN, await store.caller?.());
  await store.commit([{ op: "create", path, entry: { ...entry, data: null, acl: asTemporary(writable) } }]);
  try {
    await store.commit([{ op: "set", path, data, version: 0 }]);
  } catch (error) {
    // A failed delete must not hide why the data was refused.
    if (store.refusalOf(error) !== undefined)
      await store.commit([{ op: "delete", path, version: 0 }]).catch(() => undefined);
    throw error;
  }
  // An ACL that was already temporary is replaced in the last phase.
  if (!isTemporary(acl)) await store.setAcl(path, acl, 0);
}

/**
 * Makes each change wait for the earlier ones that it can depend on: those of its node, its parent and its children. It
 * fails without a request if one of them fails.
 */
function afterDependencies(apply: (change: NodeChange) => Promise<void>): (change: NodeChange) => Promise<void> {
  const ofNode = new Map<string, Promise<void>>();
  const ofChildren = new Map<string, Promise<unknown>>();
  return (change) => {
    const { path } = change;
    const parent = parentOf(path);
    const applied = Promise.all([ofNode.get(path), ofNode.get(parent), ofChildren.get(path)]).then(() => apply(change));
    ofNode.set(path, applied);
    const siblings = Promise.all([ofChildren.get(parent), applied]);
    // The caller gets the error from `applied`.
    siblings.catch(() => undefined);
    ofChildren.set(parent, siblings);
    return applied;
  };
}

const CHECKED_FIELDS = {
  set: ["czxid", "version"],
  acl: ["czxid", "aversion"],
  delete: ["czxid", "version", "aversion"],
} satisfies Record<string, (keyof NodeStat)[]>;

/**
 * Checks that the nodes are as they were read. Returns the changes without the deletes of nodes that are already gone,
 * such as a container whose last child was in the previous batch.
 */
export async function recheck(store: TreeStore, changes: readonly NodeChange[]): Promise<NodeChange[]> {
  const gone = new Set<NodeChange>();
  const existing = changes.filter((change) => change.what !== "create");
  await forEachPipelined(store, existing, async (change) => {
    const stat = await store.stat(change.path);
    if (stat === undefined && change.what === "delete") gone.add(change);
    else if (CHECKED_FIELDS[change.what].some((field) => stat?.[field] !== change.before.stat[field]))
      throw new TreeSyncError(`Another client changed ${change.path} after it was read.`);
  });
  return changes.filter((change) => !gone.has(change));
}

/** Runs `action` for many items at a time. After a failure, it waits for the calls in flight before it throws. */
async function forEachPipelined<T>(
  { maxInFlight }: TreeStore,
  items: readonly T[],
  action: (item: T) => Promise<void>,
) {
  for (let start = 0; start < items.length; start += maxInFlight) {
    const outcomes = await Promise.allSettled(items.slice(start, start + maxInFlight).map(action));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }
}

/**
 * Hides a node's new data from the identities that its new ACL excludes. The new ACL cannot simply be set first, because
 * it may forbid the write. So the `revocations` remove only READ from the old entries, and add the new readers.
 */
function revokeReadersFirst(changes: readonly Change[]): { revocations: NodeChange[]; remaining: Change[] } {
  const rewritten = new Set(changes.filter(({ what }) => what === "set").map(({ path }) => path));
  const revocations: NodeChange[] = [];
  const remaining = changes.map((change): Change => {
    if (change.what !== "acl" || !rewritten.has(change.path)) return change;
    const { before, after } = change;
    const readers = readersOf(after.acl);
    const canStillRead = (old: ACL) => readers.some((entry) => entry.id.scheme === "world" || sameAcl([entry], [old]));
    if (readersOf(before.acl).every(canStillRead)) return change;
    const withoutRead = (before.acl ?? OPEN_ACL_UNSAFE).map(({ id, perms }) => ({ id, perms: perms & ~Perms.READ }));
    revocations.push({ ...change, after: { ...after, acl: asTemporary([...withoutRead, ...readers]) } });
    return { ...change, before: { ...before, stat: { ...before.stat, aversion: before.stat.aversion + 1 } } };
  });
  return { revocations, remaining };
}

const readersOf = (acl: readonly ACL[] = OPEN_ACL_UNSAFE): ACL[] =>
  acl.filter(({ perms }) => (perms & Perms.READ) !== 0).map(({ id }) => ({ id, perms: Perms.READ }));

interface FinalAcl {
  readonly path: string;
  readonly acl: readonly ACL[];
  readonly aversion: number;
}

/**
 * Splits the changes into two phases. Creating and deleting children needs the CREATE and DELETE permissions on the
 * parent, and raising its counter needs both. If a node's ACL grants these to no identity, the `initial` changes grant
 * them temporarily, and `finalAcls` has the real ACL.
 */
function deferRestrictiveAcls(
  changes: readonly Change[],
  caller?: ACL["id"],
): { initial: NodeChange[]; finalAcls: FinalAcl[] } {
  const neededPerms = new Map<string, number>();
  const need = (path: string, perms: number) => neededPerms.set(path, perms | (neededPerms.get(path) ?? 0));
  for (const { what, path } of changes) {
    if (what === "create") need(parentOf(path), Perms.CREATE);
    if (what === "delete") need(parentOf(path), Perms.DELETE);
    if (what === "sequence") need(path, Perms.CREATE | Perms.DELETE);
  }
  const finalAcls: FinalAcl[] = [];
  const writes = changes
    .filter((change) => change.what !== "sequence" && change.what !== "delete")
    .sort(byPath)
    .map((change): NodeChange => {
      const { path, after } = change;
      const needed = neededPerms.get(path);
      if (needed === undefined || change.what === "set") return change;
      if (after.acl === undefined || grants(after.acl, needed)) return change;
      finalAcls.push({ path, acl: after.acl, aversion: change.what === "acl" ? change.before.stat.aversion + 1 : 0 });
      const acl = asTemporary(withGrant(after.acl, needed | Perms.ADMIN, caller));
      return { ...change, after: { ...after, acl } };
    });
  return { initial: [...writes, ...changes.filter((change) => change.what === "delete")], finalAcls };
}

/**
 * Grants permissions to as few identities as possible: the caller, or else the ACL's administrators, or else its readers.
 * Other clients can share the caller's address, and could give themselves READ, so an address is added only to a node
 * that everyone can read.
 */
function withGrant(acl: readonly ACL[], granted: number, caller: ACL["id"] | undefined): ACL[] {
  const holdersOf = (permission: number) => acl.filter(({ perms }) => (perms & permission) !== 0);
  const isPublic = holdersOf(Perms.READ).some(({ id }) => id.scheme === "world");
  if (caller !== undefined && (caller.scheme === "auth" || isPublic)) return [...acl, { id: caller, perms: granted }];
  const grantees = [holdersOf(Perms.ADMIN), holdersOf(Perms.READ)].find(({ length }) => length > 0) ?? acl;
  return acl.map((entry) => (grantees.includes(entry) ? { ...entry, perms: entry.perms | granted } : entry));
}

const MAX_MULTI_WRITES = 500;
/** Size limits for one multi, which blocks the server while it is applied. */
const MULTI_LIMITS: BatchLimits<NodeChange> = {
  maxItems: MAX_MULTI_WRITES,
  maxBytes: 256 * 1024,
  bytesOf(change) {
    if (change.what === "delete") return change.path.length;
    const { data, acl = [] } = change.after;
    return change.path.length + (data?.length ?? 0) + JSON.stringify(acl).length;
  },
};

function writeOf(change: Exclude<NodeChange, { what: "acl" }>): Write {
  const { path } = change;
  if (change.what === "create") return { op: "create", path, entry: change.after };
  const { version } = change.before.stat;
  return change.what === "set"
    ? { op: "set", path, data: change.after.data, version }
    : { op: "delete", path, version };
}
