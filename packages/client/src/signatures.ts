/**
 * The run-time signatures of the client's methods. Plain JavaScript can pass anything, and other ZooKeeper clients take
 * versions, modes, watchers and callbacks as positional arguments. Ignoring those would write the wrong thing.
 *
 * A wrong type or shape is a `ClientOptionError`, which is a TypeError. A value of the right type that ZooKeeper does
 * not allow, such as the path "a//b", is a `BadArgumentsError`; see arguments.ts.
 *
 * The `…Error` functions return the error instead of throwing it, so that a method can reject without being `async`.
 */
import { CreateMode } from "@vivarium/core/protocol";
import type {
  AddWatchOptions,
  CallOptions,
  ConsistencyOptions,
  CreateOptions,
  DeleteOptions,
  MultiCreateOptions,
  ReadOptions,
  ReconfigOptions,
  SetDataOptions,
} from "./call-options.ts";
import { ClientOptionError } from "./errors.ts";
import type { ListChildrenOptions } from "./extensions/list-children.ts";
import {
  ACL_LIST,
  BOOLEAN,
  CODEC,
  FUNCTION,
  NON_NEGATIVE,
  NUMBER,
  type OptionTypes,
  optionsProblem,
  POSITIVE,
  SIGNAL,
  STRING,
  typeProblem,
  type ValueType,
} from "./known-options.ts";

export interface Signature {
  readonly name: string;
  readonly maxArguments: number;
  readonly options: Readonly<Record<string, ValueType>>;
  /** A correct call, for error messages. */
  readonly usage: string;
}

/** Creates a signature. Its name is that of the first call in `usage`, not counting `multi()` or `multiRead()`. */
export function signature(usage: string, maxArguments: number, options: Signature["options"] = {}): Signature {
  const name = /\b(\w+)\((?!\)\.)/.exec(usage)?.[1] ?? usage;
  return { name, maxArguments, options, usage };
}

const CALL: OptionTypes<CallOptions> = { signal: SIGNAL, timeoutMs: POSITIVE };
const WAIT: OptionTypes<CallOptions> = { signal: SIGNAL, timeoutMs: NON_NEGATIVE };
const CONSISTENCY: OptionTypes<ConsistencyOptions> = { ...CALL, linearizable: BOOLEAN };
const READ: OptionTypes<ReadOptions> = { ...CONSISTENCY, watch: FUNCTION };
const LIST_CHILDREN: OptionTypes<ListChildrenOptions> = {
  ...READ,
  pageSize: { expected: "an integer of 1 or more", accepts: (size) => Number.isInteger(size) && (size as number) > 0 },
  cursor: { ...STRING, expected: "a string from listing.cursor or page.next" },
};
const NODE: OptionTypes<MultiCreateOptions> = {
  mode: { ...NUMBER, expected: "a CreateMode, such as CreateMode.EPHEMERAL" },
  acl: ACL_LIST,
  ttlMs: NUMBER,
};
const CREATE: OptionTypes<CreateOptions> = {
  ...CALL,
  ...NODE,
  protected: BOOLEAN,
  idempotent: BOOLEAN,
  makeParents: BOOLEAN,
  orSet: BOOLEAN,
};
const CREATE_IF_ABSENT = { mode: NODE.mode, acl: ACL_LIST, codec: CODEC };
const SET_DATA: OptionTypes<SetDataOptions> = { ...CALL, version: NUMBER, idempotent: BOOLEAN };
const DELETE: OptionTypes<DeleteOptions> = { ...SET_DATA, guaranteed: BOOLEAN, ifExists: BOOLEAN };
const ZXID: ValueType = {
  expected: "a zxid: an integer of 0 or more, such as watch.zxid or stat.mzxid",
  accepts: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
};
const ADD_WATCH: OptionTypes<AddWatchOptions> = { ...CALL, recursive: BOOLEAN, listener: FUNCTION, since: ZXID };
const RECONFIG: OptionTypes<ReconfigOptions> = {
  ...CALL,
  joining: STRING,
  leaving: STRING,
  newMembers: STRING,
  leader: NUMBER,
  fromConfig: NUMBER,
};
const PARENT_MODE: ValueType = {
  expected: "CreateMode.PERSISTENT or CreateMode.CONTAINER",
  accepts: (mode) => mode === CreateMode.PERSISTENT || mode === CreateMode.CONTAINER,
};

export const SIGNATURES = {
  create: signature("await zk.create(path, data, { mode: CreateMode.EPHEMERAL, acl })", 3, { ...CREATE, codec: CODEC }),
  delete: signature("await zk.delete(path, { version: stat.version })", 2, DELETE),
  exists: signature("await zk.exists(path, { watch: listener })", 2, READ),
  getData: signature("await zk.getData(path, { watch: listener })", 2, { ...READ, codec: CODEC }),
  setData: signature("await zk.setData(path, data, { version: stat.version })", 3, { ...SET_DATA, codec: CODEC }),
  getChildren: signature("await zk.getChildren(path, { watch: listener })", 2, READ),
  listChildren: signature("for await (const name of zk.listChildren(path, { pageSize, cursor }))", 2, LIST_CHILDREN),
  getChildrenWithData: signature("await zk.getChildrenWithData(path, { atomic: true, codec })", 2, {
    ...CONSISTENCY,
    atomic: BOOLEAN,
    codec: CODEC,
  }),
  getAllChildrenNumber: signature("await zk.getAllChildrenNumber(path, { timeoutMs })", 2, CONSISTENCY),
  getEphemerals: signature('await zk.getEphemerals("/", { timeoutMs })', 2, CONSISTENCY),
  getACL: signature("await zk.getACL(path, { timeoutMs })", 2, CONSISTENCY),
  setACL: signature("await zk.setACL(path, acl, { version: stat.aversion })", 3, { ...CALL, version: NUMBER }),
  sync: signature('await zk.sync("/", { timeoutMs })', 2, CALL),
  ensurePath: signature("await zk.ensurePath(path, { acl })", 2, { ...CALL, mode: PARENT_MODE, acl: ACL_LIST }),
  listSubtree: signature("await zk.listSubtree(path, { timeoutMs })", 2, CONSISTENCY),
  deleteSubtree: signature("await zk.deleteSubtree(path, { atomic: true })", 2, { ...CALL, atomic: BOOLEAN }),
  createIfAbsent: signature("await zk.createIfAbsent(path, data, { mode: CreateMode.CONTAINER, acl })", 3, {
    ...CALL,
    ...CREATE_IF_ABSENT,
  }),
  checkAbsent: signature("await zk.checkAbsent(path, { timeoutMs })", 2, CONSISTENCY),
  addWatch: signature("await zk.addWatch(path, { recursive: true, listener })", 2, ADD_WATCH),
  removeWatches: signature('await zk.removeWatches(path, "any", { timeoutMs })', 3, CALL),
  unwatch: signature("zk.unwatch(path, listener)", 2),
  addAuth: signature('await zk.addAuth("digest", "user:password", { timeoutMs })', 3, CALL),
  whoAmI: signature("await zk.whoAmI({ timeoutMs })", 1, CALL),
  features: signature("await zk.features({ timeoutMs })", 1, CALL),
  members: signature("await zk.members({ watch: listener })", 1, READ),
  getConfig: signature("await zk.getConfig({ watch: listener })", 1, READ),
  reconfig: signature('await zk.reconfig({ joining: "server.4=zk4:2888:3888;2181", leaving: "1" })', 1, RECONFIG),
  updateServerList: signature('zk.updateServerList("zk1:2181,zk2:2181")', 1),
  drained: signature("await zk.drained({ timeoutMs })", 1, WAIT),
  onSessionEvent: signature("zk.onSessionEvent((event) => console.log(event.type))", 1),
  sessionEvents: signature("zk.sessionEvents({ signal })", 1, WAIT),
  connected: signature("await zk.connected({ timeoutMs })", 1, CALL),
  chroot: signature('zk.chroot("/app")', 1),
  close: signature("await zk.close({ timeoutMs })", 1, WAIT),
  closeWatch: signature("await watch.close({ timeoutMs })", 1, WAIT),

  multi: { ...signature("await zk.multi().create(path, data).delete(otherPath).commit()", 0), name: "multi" },
  multiCreate: signature("zk.multi().create(path, data, { mode: CreateMode.EPHEMERAL, acl })", 3, {
    ...NODE,
    codec: CODEC,
  }),
  multiDelete: signature("zk.multi().delete(path, { version: stat.version })", 2, { version: NUMBER }),
  multiSetData: signature("zk.multi().setData(path, data, { version: stat.version })", 3, {
    version: NUMBER,
    codec: CODEC,
  }),
  multiCheck: signature("zk.multi().check(path, { version: stat.version })", 2, { version: NUMBER }),
  multiCreateIfAbsent: signature(
    "zk.multi().createIfAbsent(path, data, { mode: CreateMode.CONTAINER, acl })",
    3,
    CREATE_IF_ABSENT,
  ),
  multiCheckAbsent: signature("zk.multi().checkAbsent(path)", 1),
  multiDeleteSubtree: signature("zk.multi().deleteSubtree(path)", 1),
  multiRead: { ...signature("await zk.multiRead().getData(path).commit()", 0), name: "multiRead" },
  multiGetData: signature("zk.multiRead().getData(path, { codec })", 2, { codec: CODEC }),
  multiGetChildren: signature("zk.multiRead().getChildren(path)", 1),
  multiGetChildrenWithData: signature("zk.multiRead().getChildrenWithData(path, { codec })", 2, { codec: CODEC }),
  commitReads: signature("await transaction.commit({ linearizable: true })", 1, CONSISTENCY),
  commit: signature("await transaction.commit({ timeoutMs })", 1, CALL),
} satisfies Record<string, Signature>;

const DATA: ValueType = {
  expected: "bytes, a string or null, or a codec option for other types",
  accepts: (data) => typeof data === "string" || data === null || data instanceof Uint8Array,
};

const NO_CALLBACKS = " (the client returns promises and takes no callbacks)";

/** Creates the error for an invalid call. Returns undefined if there is no problem. */
export function usageError({ name, usage }: Signature, problem: string | undefined): ClientOptionError | undefined {
  return problem === undefined ? undefined : new ClientOptionError(`${name}: ${problem}. Usage: ${usage}`);
}

/** Checks the number of arguments and the options, which may be undefined. */
export function callError(call: Signature, argumentCount: number, options?: unknown): ClientOptionError | undefined {
  if (argumentCount > call.maxArguments) {
    const counts = `too many arguments: got ${argumentCount}, expected at most ${call.maxArguments}`;
    return usageError(call, call.usage.startsWith("await") ? counts + NO_CALLBACKS : counts);
  }
  if (options === undefined) return undefined;
  const problem = optionsProblem(options, call.options);
  return usageError(call, typeof options === "function" ? problem + NO_CALLBACKS : problem);
}

/** Checks one positional argument. */
export function argumentError(
  call: Signature,
  name: string,
  value: unknown,
  type: ValueType,
): ClientOptionError | undefined {
  return usageError(call, typeProblem(name, value, type));
}

/** Like `callError`, for a method whose first argument is a path. */
export function pathCallError(
  call: Signature,
  argumentCount: number,
  path: unknown,
  options?: unknown,
): ClientOptionError | undefined {
  return argumentError(call, "the path", path, STRING) ?? callError(call, argumentCount, options);
}

/** Checks the data of a write. With a codec, it may have any type. */
export function dataError(call: Signature, data: unknown, codec: unknown): ClientOptionError | undefined {
  return codec === undefined ? argumentError(call, "the data", data, DATA) : undefined;
}

export function throwIfError(error: Error | undefined): void {
  if (error !== undefined) throw error;
}
