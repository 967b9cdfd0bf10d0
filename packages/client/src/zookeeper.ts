// biome-ignore-all lint/complexity/noArguments: `arguments.length` finds surplus arguments without allocating an array.

import type { Pacer } from "@vivarium/core/base";
import {
  type ACL,
  type ClientInfo,
  CONFIG_PATH,
  CreateMode,
  ErrorCode,
  type GetLifetimeResponse,
  isSequential,
  type MultiOp,
  type MultiResult,
  OPEN_ACL_UNSAFE,
  type Stat,
  WatcherType,
} from "@vivarium/core/protocol";
import type { Clock, Random } from "@vivarium/core/runtime";
import {
  createProblem,
  credentialProblem,
  encodeOrThrow,
  failWithBadArguments,
  type MaybeCodec,
  pathArgumentProblem,
  setRequestData,
  setRequestVersion,
} from "./arguments.ts";
import type {
  AddWatchOptions,
  CallOptions,
  ConsistencyOptions,
  CreateIfAbsentOptions,
  CreateOptions,
  DeleteOptions,
  DeleteSubtreeOptions,
  ReadOptions,
  ReconfigOptions,
  SetDataOptions,
  VersionOptions,
} from "./call-options.ts";
import { CallerContext } from "./caller-context.ts";
import { ClientCore } from "./client-core.ts";
import type { DataCodec } from "./codec.ts";
import { normalizeChroot, parseConnectString, parseHosts } from "./connect-string.ts";
import { copyAcl, copyOptions } from "./copy-arguments.ts";
import type { Counters } from "./counters.ts";
import type { AuthCredential, Credentials } from "./credentials.ts";
import type { WaitOptions } from "./deadline.ts";
import { type EnsembleConfig, type EnsembleMember, ensembleConfig } from "./ensemble-members.ts";
import { abortError, NodeExistsError, NoNodeError, RequestError, requestError, UnimplementedError } from "./errors.ts";
import {
  type ChildrenWithData,
  type ChildrenWithDataOptions,
  decodeChildren,
  extendedMultiRead,
  getChildrenWithData,
  listWithData,
} from "./extensions/children-with-data.ts";
import { FEATURES_PATH, meansNoFeatures, readFeatures } from "./extensions/features.ts";
import { readChildrenWithId } from "./extensions/find-children.ts";
import {
  createIfAbsentOperationOf,
  createIfAbsentProblem,
  keeperOperations,
  multiOperationOf,
  NO_NODE_LIMIT,
} from "./extensions/keeper-writes.ts";
import { readLifetime } from "./extensions/lifetimes.ts";
import { ChildListing, type ListChildrenOptions, type ListingHost } from "./extensions/list-children.ts";
import {
  listWaiters as listWaitersOperation,
  type WaitersQuery,
  type WaitersResult,
} from "./extensions/wait-queues.ts";
import { addWatchSince } from "./extensions/watch-replay.ts";
import { ACL_LIST, FUNCTION, OBJECT, POSITIVE, SIGNAL, type ValueType } from "./known-options.ts";
import type { ClientLogger } from "./logger.ts";
import {
  type CreateDetail,
  type CreateResult,
  createOperationOf,
  type GetACLResult,
  type GetChildrenResult,
  type GetDataResult,
  multiReadOperationOf,
  operations,
  type ReconfigDetail,
} from "./operations.ts";
import { CLIENT_OPTION_TYPES, type ClientOptions, resolveSettings } from "./options.ts";
import { newPacer, submitPaced } from "./paced-requests.ts";
import { removeOneShotWatch, setWatch } from "./persistent-watches.ts";
import { type Data, type Operation, Request } from "./request.ts";
import {
  guaranteedDelete,
  idempotentCreate,
  idempotentDelete,
  idempotentSetData,
  protectedCreate,
  type SafeWriteClient,
} from "./safe-writes.ts";
import type { SessionEvent, SessionInfo, SessionState } from "./session-event.ts";
import { sessionEvents } from "./session-stream.ts";
import {
  argumentError,
  callError,
  dataError,
  pathCallError,
  SIGNATURES,
  signature,
  throwIfError,
  usageError,
} from "./signatures.ts";
import { withSessionJson } from "./to-json.ts";
import { ReadTransaction, Transaction, type TransactionHost } from "./transaction.ts";
import {
  createWithFallbacks,
  deleteSubtree,
  type EnsurePathOptions,
  ensureChroot,
  ensurePath,
  listSubtree,
} from "./tree-operations.ts";
import { OneShotWatch, type Watch } from "./watch.ts";
import type { WatchListener } from "./watch-event.ts";

const CONSTRUCTOR = signature(
  'new ZooKeeper("zk1:2181,zk2:2181", { sessionTimeoutMs: 30_000 })',
  2,
  CLIENT_OPTION_TYPES,
);
const CONNECT = signature('await connect("zk1:2181,zk2:2181", { sessionTimeoutMs: 30_000 })', 2, {
  ...CLIENT_OPTION_TYPES,
  signal: SIGNAL,
  timeoutMs: POSITIVE,
});

const WATCHER_TYPES = { data: WatcherType.Data, children: WatcherType.Children, any: WatcherType.Any };
const WATCH_KIND: ValueType = {
  expected: '"data", "children" or "any"',
  accepts: (kind) => typeof kind === "string" && Object.hasOwn(WATCHER_TYPES, kind),
};

/**
 * A ZooKeeper client with one session. It supports every operation of ZooKeeper 3.10 and reconnects automatically.
 *
 * Calls take effect in the order in which they are made, whether or not they are awaited. A failed call rejects with a
 * {@link RequestError}, or with a {@link ClientOptionError} (a TypeError) if an argument has the wrong type. Use
 * {@link connect} to create a client and wait for its session.
 *
 * @example
 * const client = new ZooKeeper("zk1:2181,zk2:2181/app");
 * await client.create("/greeting", "hello");
 * const { data } = await client.getData("/greeting", { codec: text });
 * await client.close();
 */
export class ZooKeeper implements AsyncDisposable {
  readonly #core: ClientCore;
  /** The chroot path, or "" for none. */
  readonly #chroot: string;
  /** Set in a view whose calls back off after THROTTLEDOP, and do not fail. */
  #pacer: Pacer | undefined;
  #oneShotWatches = new WeakMap<WatchListener, OneShotWatch>();

  /**
   * Starts connecting and returns immediately. Calls are queued until the session is established.
   * @param connectString "host:port,host:port/chroot" or "dns-srv://name/chroot".
   * @throws {@link ClientOptionError} if the connect string or an option is invalid.
   */
  constructor(connectString: string, options?: ClientOptions);
  /** @internal */
  constructor(core: ClientCore, chroot: string);
  constructor(target: string | ClientCore, optionsOrChroot?: ClientOptions | string) {
    if (target instanceof ClientCore) {
      this.#core = target;
      this.#chroot = optionsOrChroot as string;
      return;
    }
    throwIfError(callError(CONSTRUCTOR, arguments.length, optionsOrChroot));
    const settings = resolveSettings((optionsOrChroot ?? {}) as ClientOptions);
    const parsed = parseConnectString(target);
    this.#chroot = parsed.chroot + normalizeChroot(settings.chroot);
    this.#core = new ClientCore(parsed, settings);
    if (settings.isPaced) this.#pacer = newPacer(settings);
  }

  // --- nodes

  /**
   * Creates a node and returns its path and Stat. The parent must exist unless `makeParents` is set.
   * @throws {@link NodeExistsError}, {@link NoNodeError} if the parent is missing,
   *   {@link NoChildrenForEphemeralsError}, {@link NoAuthError}, {@link InvalidACLError} or {@link QuotaExceededError}.
   * @example
   * const { path } = await zk.create("/workers/worker-", "10.0.0.5:80", {
   *   mode: CreateMode.EPHEMERAL_SEQUENTIAL,
   *   protected: true,
   * });
   */
  create(path: string, data?: Data, options?: CreateOptions): Promise<CreateResult>;
  /**
   * Creates a node with a value that is encoded by `options.codec`.
   * @throws {@link BadArgumentsError} if the codec cannot encode the value, or any error of a plain `create`.
   */
  create<T>(path: string, data: T, options: CreateOptions & { codec: DataCodec<T> }): Promise<CreateResult>;
  create(path: string, data: unknown = null, options: CreateOptions & MaybeCodec = {}): Promise<CreateResult> {
    const misuse =
      pathCallError(SIGNATURES.create, arguments.length, path, options) ??
      dataError(SIGNATURES.create, data, options.codec);
    if (misuse !== undefined) return Promise.reject(misuse);
    const { makeParents = false, orSet = false } = options;
    if (makeParents || orSet) return this.#createWithFallbacks(path, data, options);
    if (options.protected === true || options.idempotent === true) return this.#createSafely(path, data, options);
    const mode = options.mode ?? CreateMode.PERSISTENT;
    const request = this.#request(createOperationOf(mode), path, isSequential(mode));
    const { acl = this.#defaultACL, ttlMs } = options;
    const problem = createProblem(mode, ttlMs);
    if (problem !== undefined) failWithBadArguments(request, problem);
    request.number = mode;
    request.detail = { acl, ttlMs: ttlMs ?? 0 } satisfies CreateDetail;
    setRequestData(request, data, options.codec);
    return this.#submit(request, options) as Promise<CreateResult>;
  }

  async #createWithFallbacks(path: string, data: unknown, options: CreateOptions & MaybeCodec): Promise<CreateResult> {
    const { makeParents: _, orSet = false, codec, ...otherOptions } = copyOptions(options);
    const sequential = isSequential(options.mode ?? CreateMode.PERSISTENT);
    const hasGeneratedName = sequential || options.protected === true;
    const problem =
      pathArgumentProblem(path, sequential) ??
      (orSet && hasGeneratedName
        ? "orSet cannot be used with sequential or protected nodes, because their names are always new"
        : undefined);
    if (problem !== undefined) throw requestError(ErrorCode.BADARGUMENTS, { op: "create", path, detail: problem });
    const bytes = encodeOrThrow("create", path, data, codec);
    const fallbacks = { ...options, ...this.#deadline(options) };
    return createWithFallbacks(this.#basicOperations(), { path, data: bytes }, fallbacks, (limits) =>
      this.create(path, bytes, { ...otherOptions, ...limits }),
    );
  }

  async #createSafely(path: string, data: unknown, options: CreateOptions & MaybeCodec): Promise<CreateResult> {
    const sequential = isSequential(options.mode ?? CreateMode.PERSISTENT);
    const problem =
      pathArgumentProblem(path, sequential) ??
      (sequential && options.protected !== true ? "a sequential create is not idempotent; use `protected`" : undefined);
    if (problem !== undefined) throw requestError(ErrorCode.BADARGUMENTS, { op: "create", path, detail: problem });
    const { protected: isProtected = false, idempotent: _, codec, ...otherOptions } = copyOptions(options);
    const create = isProtected ? protectedCreate : idempotentCreate;
    return create(this.#basicOperations(), path, encodeOrThrow("create", path, data, codec), {
      ...otherOptions,
      ...this.#deadline(options),
    });
  }

  /**
   * Creates a node unless it exists. An existing node keeps its data, ACL and owner, even if it is an ephemeral node of
   * another session. To learn whether the node was created, call `create` and catch {@link NodeExistsError} instead.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws {@link NoNodeError} if the parent is missing, {@link NoChildrenForEphemeralsError}, {@link NoAuthError},
   *   {@link InvalidACLError} or {@link QuotaExceededError}.
   * @example
   * await zk.createIfAbsent("/config", "defaults");
   */
  createIfAbsent(path: string, data?: Data, options?: CreateIfAbsentOptions): Promise<void>;
  /**
   * Creates a node unless it exists, with a value that is encoded by `options.codec`.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws {@link BadArgumentsError} if the codec cannot encode the value, or any error of a plain `createIfAbsent`.
   */
  createIfAbsent<T>(path: string, data: T, options: CreateIfAbsentOptions & { codec: DataCodec<T> }): Promise<void>;
  async createIfAbsent(
    path: string,
    data: unknown = null,
    options: CreateIfAbsentOptions & MaybeCodec = {},
  ): Promise<void> {
    throwIfError(pathCallError(SIGNATURES.createIfAbsent, arguments.length, path, options));
    throwIfError(dataError(SIGNATURES.createIfAbsent, data, options.codec));
    const { mode = CreateMode.PERSISTENT, acl = this.#defaultACL } = options;
    const request = this.#request(createIfAbsentOperationOf(mode), path);
    const problem = createIfAbsentProblem(mode);
    if (problem !== undefined) failWithBadArguments(request, problem);
    request.number = mode;
    request.detail = { acl, ttlMs: 0 } satisfies CreateDetail;
    setRequestData(request, data, options.codec);
    try {
      await this.#submit(request, options);
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
    }
  }

  /** Returns the basic operations that safe writes and tree helpers build on. */
  #basicOperations(): SafeWriteClient<CreateOptions> {
    return {
      create: (path, data, options) => this.create(path, data, options),
      setData: (path, data, options) => this.setData(path, data, options),
      delete: (path, options) => this.delete(path, options),
      getData: (path, options) => this.getData(path, options),
      listChildren: (path, options) => this.listChildren(path, options),
      exists: (path, options) => this.exists(path, options),
      isTerminated: () => this.#core.machine.rejectsCalls,
      sessionId: () => this.#core.machine.session.id,
      guid: () => guidOf(this.#core.settings.random.bytes(16)),
      nowMs: () => this.#core.driver.nowMs,
      client: this,
    };
  }

  #deadline(options: CallOptions): { timeoutMs: number } {
    return { timeoutMs: options.timeoutMs ?? this.#core.settings.requestTimeoutMs };
  }

  /**
   * Deletes a node that has no children.
   * @throws {@link NoNodeError}, {@link BadVersionError}, {@link NotEmptyError} or {@link NoAuthError}.
   */
  delete(path: string, options?: DeleteOptions): Promise<void> {
    const misuse = pathCallError(SIGNATURES.delete, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    if (options?.ifExists === true) return this.#deleteIfExists(path, options);
    if (options?.guaranteed === true || options?.idempotent === true) {
      const { guaranteed = false, idempotent: _, ...otherOptions } = options;
      const remove = guaranteed ? guaranteedDelete : idempotentDelete;
      return remove(this.#basicOperations(), path, { ...otherOptions, ...this.#deadline(options) });
    }
    const request = this.#request(operations.delete, path);
    setRequestVersion(request, options?.version);
    return this.#submit(request, options) as Promise<void>;
  }

  async #deleteIfExists(path: string, { ifExists: _, ...options }: DeleteOptions): Promise<void> {
    try {
      await this.delete(path, options);
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
  }

  /** Returns the node's Stat, or null if it does not exist. A watch is set in both cases. */
  exists(path: string, options?: ReadOptions): Promise<Stat | null> {
    const misuse = pathCallError(SIGNATURES.exists, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#read(operations.exists, path, options) as Promise<Stat | null>;
  }

  /**
   * Resolves if the node does not exist. This is a read, so another client can create the node afterwards. To make a
   * write depend on the check, use {@link Transaction.checkAbsent}.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws {@link NodeExistsError} or {@link NoAuthError}.
   */
  async checkAbsent(path: string, options?: ConsistencyOptions): Promise<void> {
    throwIfError(pathCallError(SIGNATURES.checkAbsent, arguments.length, path, options));
    const request = this.#request(keeperOperations.checkAbsent, path);
    setRequestVersion(request);
    const exists = await this.#submit(request, options).catch((error: unknown) => {
      if (error instanceof NoNodeError) return false;
      throw error;
    });
    if (exists) throw requestError(ErrorCode.NODEEXISTS, { op: "checkAbsent", path });
  }

  /**
   * Returns the node's data and Stat.
   * @throws {@link NoNodeError} or {@link NoAuthError}.
   * @example
   * const { data, stat } = await zk.getData("/config", { watch: (event) => console.log(event.type) });
   */
  getData(path: string, options?: ReadOptions): Promise<GetDataResult>;
  /**
   * Returns the node's Stat and its data, decoded by `options.codec`.
   * @throws {@link NoNodeError}, {@link NoAuthError}, or the codec's error, usually a {@link CodecError}.
   */
  getData<T>(path: string, options: ReadOptions & { codec: DataCodec<T> }): Promise<{ data: T; stat: Stat }>;
  getData(path: string, options?: ReadOptions & MaybeCodec): Promise<unknown> {
    const misuse = pathCallError(SIGNATURES.getData, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    const reply = this.#read(operations.getData, path, options) as Promise<GetDataResult>;
    const codec = options?.codec;
    if (codec === undefined) return reply;
    return reply.then(async ({ data, stat }) => ({ data: await codec.decode(data, path), stat }));
  }

  /**
   * Replaces the node's data and returns its new Stat.
   * @throws {@link NoNodeError}, {@link BadVersionError}, {@link NoAuthError} or {@link QuotaExceededError}.
   * @example
   * const { stat } = await zk.getData("/config");
   * await zk.setData("/config", "v2", { version: stat.version });
   */
  setData(path: string, data: Data, options?: SetDataOptions): Promise<Stat>;
  /**
   * Replaces the node's data with a value that is encoded by `options.codec`.
   * @throws {@link BadArgumentsError} if the codec cannot encode the value, or any error of a plain `setData`.
   */
  setData<T>(path: string, data: T, options: SetDataOptions & { codec: DataCodec<T> }): Promise<Stat>;
  setData(path: string, data: unknown, options?: SetDataOptions & MaybeCodec): Promise<Stat> {
    const misuse =
      pathCallError(SIGNATURES.setData, arguments.length, path, options) ??
      dataError(SIGNATURES.setData, data, options?.codec);
    if (misuse !== undefined) return Promise.reject(misuse);
    if (options?.idempotent === true) return this.#setDataSafely(path, data, options);
    const request = this.#request(operations.setData, path);
    setRequestVersion(request, options?.version);
    setRequestData(request, data, options?.codec);
    return this.#submit(request, options) as Promise<Stat>;
  }

  async #setDataSafely(path: string, data: unknown, options: SetDataOptions & MaybeCodec): Promise<Stat> {
    const { idempotent: _, codec, ...otherOptions } = options;
    const limits = { ...otherOptions, ...this.#deadline(options) };
    return idempotentSetData(this.#basicOperations(), path, encodeOrThrow("setData", path, data, codec), limits);
  }

  /**
   * Returns the names of the node's children, in no particular order, and its Stat. They arrive in one response; for
   * a node that can have very many children, use {@link listChildren}.
   * @throws {@link NoNodeError} or {@link NoAuthError}.
   */
  getChildren(path: string, options?: ReadOptions): Promise<GetChildrenResult> {
    const misuse = pathCallError(SIGNATURES.getChildren, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#read(operations.getChildren, path, options) as Promise<GetChildrenResult>;
  }

  /**
   * Lists the node's children a page at a time, oldest first, so that no list is too large to read or holds up the
   * server. Nothing is sent until the listing is read. A `watch` is set with the first page.
   *
   * On a server without paged children, such as Apache ZooKeeper, it sends one getChildren. The names then have no
   * particular order and no cursor.
   *
   * Reading the listing throws {@link NoNodeError}, {@link NoAuthError}, {@link BadArgumentsError} for an invalid cursor,
   * or {@link UnimplementedError} if it must continue from a cursor on a server without paged children.
   * @throws {@link ClientOptionError} if an argument has the wrong type.
   * @example
   * for await (const name of zk.listChildren("/jobs")) console.log(name);
   */
  listChildren(path: string, options?: ListChildrenOptions): ChildListing {
    throwIfError(pathCallError(SIGNATURES.listChildren, arguments.length, path, options));
    const pacer = this.#pacer ?? newPacer(this.#core.settings);
    const host: ListingHost = {
      path,
      fullPath: this.#fullPath(path),
      read: (operation, detail, readOptions) => {
        const request = this.#request(operation, path);
        request.detail = detail;
        request.isBulk = true;
        this.#attachWatch(request, readOptions.watch);
        return submitPaced(this.#core, pacer, request, readOptions);
      },
      sync: (limits) => this.paced().sync(path, limits),
      nowMs: () => this.#core.driver.nowMs,
    };
    return new ChildListing(host, { ...options });
  }

  /**
   * Returns the node's children with the data and Stat of each, and the node's own Stat. A Vivarium server reads them in
   * one request, from one state of the tree.
   *
   * If the server cannot, because it is Apache ZooKeeper or the list exceeds its limits, the client lists the children
   * and reads each one. The result then has `atomic: false`, and omits children that were deleted meanwhile. The timeout
   * covers all steps.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws {@link NoNodeError}, or {@link NoAuthError} if the node or any child is unreadable. With `options.atomic`,
   * also {@link UnimplementedError}, or {@link MarshallingError} for a list that is too large.
   * @example
   * const { children } = await zk.getChildrenWithData("/services");
   * for (const { name, data } of children) console.log(name, data?.toString());
   */
  getChildrenWithData(path: string, options?: ChildrenWithDataOptions): Promise<ChildrenWithData>;
  /**
   * Returns the node's children with the Stat of each and its data, decoded by `options.codec`.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws the codec's error, usually a {@link CodecError}, or any error of a plain `getChildrenWithData`.
   */
  getChildrenWithData<T>(
    path: string,
    options: ChildrenWithDataOptions & { codec: DataCodec<T> },
  ): Promise<ChildrenWithData<T>>;
  getChildrenWithData(path: string, options: ChildrenWithDataOptions & MaybeCodec = {}): Promise<unknown> {
    const misuse = pathCallError(SIGNATURES.getChildrenWithData, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    const zk = options.atomic === true ? this : this.paced();
    const listAtomically = (limits: ConsistencyOptions) =>
      zk.#submit(this.#request(listWithData, path), limits) as Promise<ChildrenWithData>;
    const client = { ...zk.#basicOperations(), listAtomically };
    const list = getChildrenWithData(client, path, { ...options });
    const { codec } = options;
    return codec === undefined ? list : list.then((result) => decodeChildren(result, path, codec));
  }

  /**
   * Returns the number of descendants of a node. Requires ZooKeeper 3.6 or later.
   * @throws {@link NoNodeError} or {@link NoAuthError}.
   */
  getAllChildrenNumber(path: string, options?: ConsistencyOptions): Promise<number> {
    const misuse = pathCallError(SIGNATURES.getAllChildrenNumber, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#submit(this.#request(operations.getAllChildrenNumber, path), options) as Promise<number>;
  }

  /** Returns the paths of this session's ephemeral nodes that start with `prefix`. Requires ZooKeeper 3.6 or later. */
  getEphemerals(prefix = "/", options?: ConsistencyOptions): Promise<string[]> {
    const misuse = pathCallError(SIGNATURES.getEphemerals, arguments.length, prefix, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#submit(this.#request(operations.getEphemerals, prefix), options) as Promise<string[]>;
  }

  /**
   * Returns the node's ACL and Stat.
   * @throws {@link NoNodeError} or {@link NoAuthError}.
   */
  getACL(path: string, options?: ConsistencyOptions): Promise<GetACLResult> {
    const misuse = pathCallError(SIGNATURES.getACL, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#submit(this.#request(operations.getACL, path), options) as Promise<GetACLResult>;
  }

  /**
   * Replaces the node's ACL and returns its new Stat. `options.version` is compared with the node's `aversion`.
   * @throws {@link NoNodeError}, {@link BadVersionError}, {@link InvalidACLError} or {@link NoAuthError}.
   */
  setACL(path: string, acl: ACL[], options?: VersionOptions): Promise<Stat> {
    const misuse =
      pathCallError(SIGNATURES.setACL, arguments.length, path, options) ??
      argumentError(SIGNATURES.setACL, "the ACL", acl, ACL_LIST);
    if (misuse !== undefined) return Promise.reject(misuse);
    const request = this.#request(operations.setACL, path);
    request.detail = copyAcl(acl);
    setRequestVersion(request, options?.version);
    return this.#submit(request, options) as Promise<Stat>;
  }

  /** Waits until the connected server has caught up with the leader. Later reads see all writes committed before it. */
  sync(path = "/", options?: CallOptions): Promise<void> {
    const misuse = pathCallError(SIGNATURES.sync, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#submit(this.#request(operations.sync, path), options) as Promise<void>;
  }

  // --- subtrees

  /**
   * Creates `path` and any missing ancestors, like `mkdir -p`. Existing nodes are unchanged.
   *
   * `ensurePath("/")` creates the client's chroot and its missing ancestors. No other call creates the chroot, so that a
   * misspelled one is noticed.
   * @throws {@link NoAuthError}, or {@link NoNodeError} if the chroot does not exist and `path` is not "/".
   */
  ensurePath(path: string, options?: EnsurePathOptions): Promise<void> {
    const misuse = pathCallError(SIGNATURES.ensurePath, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    const ownOptions = copyOptions(options ?? {});
    if (path !== "/") return ensurePath(this.#basicOperations(), path, ownOptions);
    return ensureChroot(this.#view("", this.#pacer).#basicOperations(), this.chrootPath, ownOptions);
  }

  /** Returns `path` and all its descendants, parents first. Not atomic. The timeout covers the entire traversal. */
  listSubtree(path: string, options?: ConsistencyOptions): Promise<string[]> {
    const misuse = pathCallError(SIGNATURES.listSubtree, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return listSubtree(this.paced().#basicOperations(), path, options);
  }

  /**
   * Deletes `path` and all its descendants, however many there are. A missing node is not an error. The timeout covers
   * all steps.
   *
   * A Vivarium server deletes the subtree in one transaction if it can. Otherwise the client lists the nodes and deletes
   * them in batches, which is not atomic. With `atomic: true`, the call fails instead.
   * @throws {@link NoAuthError}. With `atomic`, also {@link NotEmptyError} if the subtree is too large for one
   *   transaction, and {@link UnimplementedError} if the server cannot delete recursively.
   * @example
   * await zk.deleteSubtree("/jobs/42", { atomic: true });
   */
  deleteSubtree(path: string, options?: DeleteSubtreeOptions): Promise<void> {
    const misuse = pathCallError(SIGNATURES.deleteSubtree, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    if (options?.atomic === true) return this.#deleteSubtreesAtomically([path], options) as Promise<void>;
    const zk = this.paced();
    const deleteAtomically = (paths: readonly string[], limits: CallOptions): Promise<unknown> => {
      const transaction = zk.multi();
      for (const nodePath of paths) transaction.delete(nodePath);
      return transaction.commit(limits);
    };
    const deleteSubtreesAtomically = zk.#deleteSubtreesAtomically.bind(zk);
    return deleteSubtree(
      { ...zk.#basicOperations(), deleteAtomically, deleteSubtreesAtomically, batchSize: (max) => batchSize(zk, max) },
      path,
      options,
    );
  }

  #deleteSubtreesAtomically(paths: readonly string[], options: CallOptions): Promise<unknown> {
    if (paths.length === 1) {
      const request = this.#request(keeperOperations.deleteSubtree, paths[0] as string);
      request.number = NO_NODE_LIMIT;
      return this.#submit(request, options);
    }
    const transaction = this.multi();
    for (const path of paths) transaction.deleteSubtree(path);
    return transaction.commit(options);
  }

  // --- transactions

  /** Starts building an atomic batch of writes. See {@link Transaction}. */
  multi(): Transaction {
    throwIfError(callError(SIGNATURES.multi, arguments.length));
    return new Transaction(this.#transactionHost());
  }

  /** Starts building a batch of reads from one consistent state. See {@link ReadTransaction}. */
  multiRead(): ReadTransaction {
    throwIfError(callError(SIGNATURES.multiRead, arguments.length));
    return new ReadTransaction(this.#transactionHost());
  }

  #transactionHost(): TransactionHost {
    return {
      chroot: this.#chroot,
      defaultACL: this.#defaultACL,
      resolve: (op, path, sequential) => {
        const problem = pathArgumentProblem(path, sequential);
        if (problem !== undefined) throw requestError(ErrorCode.BADARGUMENTS, { op, path, detail: problem });
        return this.#fullPath(path, sequential);
      },
      send: (writes: boolean, ops: MultiOp[], options) => {
        const request = new Request(writes ? multiOperationOf(ops) : multiReadOperationOf(ops), "", 0);
        request.detail = ops;
        return this.#submit(request, options) as Promise<MultiResult[]>;
      },
      sendExtendedReads: (parts, options) => {
        const request = new Request(extendedMultiRead, "", 0);
        request.detail = parts;
        return this.#submit(request, options) as Promise<MultiResult[]>;
      },
    };
  }

  // --- watches

  /**
   * Sets a persistent watch, which lasts until it is closed, its loop exits or `signal` is aborted. After a reconnect,
   * it delivers the events that it missed or a `gap` event. With `since`, it starts in the past. Requires ZooKeeper 3.6
   * or later; replaying events requires a Vivarium server.
   * @example
   * const watch = await zk.addWatch("/services", { recursive: true });
   * for await (const event of watch) console.log(event.type, event.path);
   */
  addWatch(path: string, options: AddWatchOptions = {}): Promise<Watch> {
    const misuse = pathCallError(SIGNATURES.addWatch, arguments.length, path, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return setWatch(
      this.#core,
      this.#request(options.since === undefined ? operations.addWatch : addWatchSince, path),
      options,
    );
  }

  /**
   * Removes this session's watches from one path.
   * @param kind "data" or "children" removes those one-shot watches. "any" removes all, including persistent watches.
   * @throws {@link NoWatcherError} if no such watch is set.
   */
  async removeWatches(path: string, kind: "data" | "children" | "any" = "any", options?: CallOptions): Promise<void> {
    throwIfError(pathCallError(SIGNATURES.removeWatches, arguments.length, path, options));
    throwIfError(argumentError(SIGNATURES.removeWatches, "the kind", kind, WATCH_KIND));
    const request = this.#request(operations.removeWatches, path);
    request.number = WATCHER_TYPES[kind];
    await this.#submit(request, options);
    this.#core.machine.exchange.watches.removeAll(request.path, kind);
  }

  /** Removes one `watch` listener. If it was the last one, the server's watch is removed in the background. */
  unwatch(path: string, listener: WatchListener): void {
    throwIfError(pathCallError(SIGNATURES.unwatch, arguments.length, path));
    throwIfError(argumentError(SIGNATURES.unwatch, "the listener", listener, FUNCTION));
    const watcher = this.#oneShotWatches.get(listener);
    if (watcher === undefined) return;
    const isConnected = this.state === "connected" || this.state === "readOnly";
    removeOneShotWatch(this.#core, this.#fullPath(path), watcher, isConnected);
  }

  // --- authentication and membership

  /**
   * Authenticates with a credential, on this connection and on every later one.
   * @param scheme The authentication scheme, such as "digest".
   * @param auth The credential. For one that expires, pass a function. It is called for each connection, and again
   *   before a JWT expires. If it throws, the call rejects but the session continues.
   * @throws {@link AuthFailedError} if the server rejects the credential. This terminates the client.
   * @example
   * await zk.addAuth("digest", "alice:secret");
   */
  async addAuth(scheme: string, auth: AuthCredential, options: CallOptions = {}): Promise<void> {
    throwIfError(callError(SIGNATURES.addAuth, arguments.length, options));
    throwIfError(usageError(SIGNATURES.addAuth, credentialProblem({ scheme, auth })));
    await this.#core.addAuth(scheme, auth, options);
  }

  /** Returns this connection's authenticated identities, including its IP address. Requires ZooKeeper 3.7 or later. */
  whoAmI(options?: CallOptions): Promise<ClientInfo[]> {
    const misuse = callError(SIGNATURES.whoAmI, arguments.length, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#submit(new Request(operations.whoAmI, "", 0), options) as Promise<ClientInfo[]>;
  }

  /**
   * Returns the names of the protocol extensions that the connected server offers, such as "write-resolution". The list
   * is empty for an Apache server, and with `extensions: false`. The next server may offer others, so use it for
   * diagnostics only: each call checks for itself what the server supports.
   * @example
   * console.log(await zk.features());
   */
  async features(options?: CallOptions): Promise<string[]> {
    throwIfError(callError(SIGNATURES.features, arguments.length, options));
    if (!this.#core.settings.extensions) return [];
    try {
      return (await this.#submit(new Request(readFeatures, FEATURES_PATH, 0), options)) as string[];
    } catch (error) {
      if (error instanceof RequestError && meansNoFeatures(error.code)) return [];
      throw error;
    }
  }

  /** Returns the ensemble's members according to the connected server. Use `watch` to be notified of a change. */
  async members(options?: ReadOptions): Promise<readonly EnsembleMember[]> {
    throwIfError(callError(SIGNATURES.members, arguments.length, options));
    return (await this.getConfig(options)).members;
  }

  /** Returns the ensemble configuration from /zookeeper/config. */
  async getConfig(options?: ReadOptions): Promise<EnsembleConfig> {
    throwIfError(callError(SIGNATURES.getConfig, arguments.length, options));
    const request = new Request(operations.getData, CONFIG_PATH, 0);
    this.#attachWatch(request, options?.watch);
    return ensembleConfig("getConfig", (await this.#submit(request, options)) as GetDataResult);
  }

  /**
   * Changes the ensemble's membership (dynamic reconfiguration) and returns the new configuration.
   * @throws {@link ReconfigDisabledError}, {@link ReconfigInProgressError}, {@link NewConfigNoQuorumError},
   *   {@link BadVersionError}, {@link BadArgumentsError} or {@link NoAuthError}.
   * @example
   * await zk.reconfig({ joining: "server.4=zk4:2888:3888;2181", leaving: "1" });
   */
  async reconfig(options: ReconfigOptions): Promise<EnsembleConfig> {
    throwIfError(callError(SIGNATURES.reconfig, arguments.length, options));
    throwIfError(argumentError(SIGNATURES.reconfig, "the argument", options, OBJECT));
    const { joining = "", leaving = "", newMembers = "", leader, fromConfig = -1 } = options;
    const request = new Request(operations.reconfig, CONFIG_PATH, 0);
    if (!Number.isSafeInteger(fromConfig)) failWithBadArguments(request, "fromConfig must be a configuration version");
    if (leader !== undefined && !Number.isSafeInteger(leader))
      failWithBadArguments(request, "leader must be the id of a server");
    const joiningWithLeader = leader === undefined ? joining : `${joining === "" ? "" : `${joining},`}leader=${leader}`;
    request.detail = { joining: joiningWithLeader, leaving, newMembers, fromConfig } satisfies ReconfigDetail;
    return ensembleConfig("reconfig", (await this.#submit(request, options)) as GetDataResult);
  }

  /**
   * Replaces the server list, or the SRV record, which is then no longer resolved. The client may move to another server
   * to balance the load, and keeps its session.
   * @param servers "host:port,host:port", without a chroot.
   * @throws {@link ClientOptionError} if the list is invalid.
   */
  updateServerList(servers: string): void {
    throwIfError(callError(SIGNATURES.updateServerList, arguments.length));
    this.#core.useServers(parseHosts(servers));
  }

  // --- the session

  /** The session state. It is checked against the clock, so it is accurate even right after a process pause. */
  get state(): SessionState {
    return this.#core.state;
  }

  /** The session's id, password and last zxid, for resuming it elsewhere. Keep the password secret. */
  get session(): SessionInfo {
    return withSessionJson(this.#core.machine.session);
  }

  /** The negotiated session timeout in milliseconds, or 0 before the first connection. */
  get sessionTimeoutMs(): number {
    return this.#core.machine.timeoutMs;
  }

  /** The "host:port" of the current or most recently tried server. */
  get server(): string {
    return this.#core.machine.server;
  }

  /**
   * Milliseconds until a server could expire the session, by the client's clock. Negative if it may have expired. It is
   * accurate even right after a process pause.
   */
  get sessionRemainingMs(): number {
    return this.#core.machine.safeUntilMs - this.#core.driver.nowMs;
  }

  /**
   * Resolves when no calls are queued. Await it to apply backpressure when making many calls. Bulk reads, such as
   * listings, count only while more than half of `maxQueuedRequests` of them are waiting.
   * @throws {@link AbortError} or {@link RequestTimeoutError} if `options` ends the wait.
   */
  drained(options: WaitOptions = {}): Promise<void> {
    const misuse = callError(SIGNATURES.drained, arguments.length, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#core.drained(options);
  }

  /** @internal */
  readWaiters(path: string, query: WaitersQuery, options: ReadOptions): Promise<WaitersResult> {
    const request = this.#request(listWaitersOperation, path);
    request.detail = query;
    this.#attachWatch(request, options.watch);
    return this.#submit(request, options) as Promise<WaitersResult>;
  }

  /** @internal */
  readLifetime(path: string, options: CallOptions | undefined): Promise<GetLifetimeResponse> {
    return this.#read(readLifetime, path, options) as Promise<GetLifetimeResponse>;
  }

  /** @internal */
  readChildrenWithId(path: string, id: string, options: CallOptions): Promise<string[]> {
    const request = this.#request(readChildrenWithId, path);
    request.detail = id;
    return this.#submit(request, options) as Promise<string[]>;
  }

  /** @internal */
  get lockRemainingMs(): number {
    return this.#core.machine.lockClock.stopAtMs - this.#core.driver.nowMs;
  }

  /** @internal */
  get stalledMs(): number {
    return this.#core.machine.stalledMs(this.#core.driver.nowMs);
  }

  /** @internal */
  get needsSyncBeforeLock(): boolean {
    return this.#core.driver.nowMs >= this.#core.machine.lockClock.staleAtMs;
  }

  /** @internal */
  get lockCounter(): { countLocks(change: 1 | -1): void } {
    return this.#core;
  }

  /** @internal */
  get sleep(): { readonly jumps: number; readonly unconfirmedMs: number } {
    return this.#core.driver.checkSleep();
  }

  /** @internal */
  get canSendNow(): boolean {
    const { exchange } = this.#core.machine;
    return this.state === "connected" && exchange.canSendNow && !exchange.resolver.needsStream;
  }

  /** Whether the client has terminated or is closing. @internal */
  get rejectsCalls(): boolean {
    return this.#core.machine.rejectsCalls;
  }

  /** @internal */
  get credentials(): Pick<Credentials, "onAdded"> {
    return this.#core.machine.exchange.credentials;
  }

  /** Running totals of requests, bytes and connections. */
  get counters(): Readonly<Counters> {
    return this.#core.machine.exchange.counters;
  }

  /**
   * The client's clock, source of randomness and logger. Recipes use these, so that tests can control them. The logger
   * wraps the `logger` option: it takes the message first, whatever the library, and never throws.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  get environment(): { readonly clock: Clock; readonly random: Random; readonly logger: ClientLogger | undefined } {
    return this.#core.settings;
  }

  /**
   * Calls `listener` synchronously for each session event. Returns a function that removes the listener.
   * @example
   * const unsubscribe = zk.onSessionEvent((event) => {
   *   if (event.type === "maybeExpired") console.warn("locks held by this session may be lost");
   * });
   */
  onSessionEvent(listener: (event: SessionEvent) => void): () => void {
    throwIfError(callError(SIGNATURES.onSessionEvent, arguments.length));
    throwIfError(argumentError(SIGNATURES.onSessionEvent, "the listener", listener, FUNCTION));
    return this.#core.onSessionEvent(listener);
  }

  /**
   * Iterates over session events from now until the client terminates, the loop exits or `signal` is aborted. The loop
   * throws a {@link RequestTimeoutError} after `timeoutMs`.
   */
  sessionEvents(options: WaitOptions = {}): AsyncGenerator<SessionEvent, void, undefined> {
    throwIfError(callError(SIGNATURES.sessionEvents, arguments.length, options));
    return sessionEvents(this.#core, options);
  }

  /**
   * Waits until a session is established, for at most `timeoutMs` (default: `connectTimeoutMs`). After a timeout the
   * client keeps connecting, so call this again or call `close`.
   * @throws {@link ConnectionLossError} on timeout, with the reason for each server, or {@link AbortError}.
   * @throws {@link AuthFailedError}, {@link SessionExpiredError} or {@link ClosedError} if the client has terminated.
   */
  async connected(options: CallOptions = {}): Promise<this> {
    throwIfError(callError(SIGNATURES.connected, arguments.length, options));
    await this.#core.connected(options);
    return this;
  }

  /** The chroot that is prepended to every path, or "/" for none. */
  get chrootPath(): string {
    return this.#chroot === "" ? "/" : this.#chroot;
  }

  /**
   * Returns a view rooted at `path` that shares this client's session. It does not create the node.
   * @throws {@link ClientOptionError} if the path is invalid.
   */
  chroot(path: string): ZooKeeper {
    throwIfError(pathCallError(SIGNATURES.chroot, arguments.length, path));
    return this.#view(this.#chroot + normalizeChroot(path), this.#pacer);
  }

  /** @internal See {@link paced}. */
  paced(onThrottled?: () => void): ZooKeeper {
    if (this.#pacer !== undefined) return this;
    const view = this.#view(this.#chroot, newPacer(this.#core.settings, onThrottled));
    view.#oneShotWatches = this.#oneShotWatches;
    return view;
  }

  /** @internal See {@link batchSize}. */
  get pacer(): Pick<Pacer, "batchSize"> | undefined {
    return this.#pacer;
  }

  #view(chroot: string, pacer: Pacer | undefined): ZooKeeper {
    const view = new ZooKeeper(this.#core, chroot);
    view.#pacer = pacer;
    return view;
  }

  /**
   * Closes the session, including all chroot views, after earlier calls have completed. Deletes its ephemeral nodes.
   * Await `listChildren` and other calls that need several requests first, or they can fail with {@link ClosedError}.
   *
   * Without a connection it resolves immediately. On a silent connection it waits for at most `hostTimeoutMs`. In both
   * cases the ephemeral nodes remain until the session expires on the server.
   * @throws {@link AbortError} or {@link RequestTimeoutError} if `options` ends the wait. The client is still closed.
   * @example
   * await zk.close({ timeoutMs: 2000 });
   */
  close(options: WaitOptions = {}): Promise<void> {
    const misuse = callError(SIGNATURES.close, arguments.length, options);
    if (misuse !== undefined) return Promise.reject(misuse);
    return this.#core.close(options);
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  // --- requests

  get #defaultACL(): ACL[] {
    return this.#core.settings.defaultACL ?? OPEN_ACL_UNSAFE;
  }

  #fullPath(path: string, sequential = false): string {
    if (this.#chroot === "") return path;
    // The server appends the sequence number. Without the slash, the node would be a sibling of the chroot.
    return path === "/" && !sequential ? this.#chroot : this.#chroot + path;
  }

  /** Creates a request. If the path is invalid, the returned request has already failed. */
  #request(operation: Operation, path: string, sequential = false): Request {
    const problem = pathArgumentProblem(path, sequential);
    if (problem === undefined) return new Request(operation, this.#fullPath(path, sequential), this.#chroot.length);
    const request = new Request(operation, path, 0);
    failWithBadArguments(request, problem);
    return request;
  }

  #submit(request: Request, options: ConsistencyOptions | undefined): Promise<unknown> {
    if (this.#pacer === undefined) return this.#core.submit(request, options);
    return submitPaced(this.#core, this.#pacer, request, options);
  }

  #read(operation: Operation, path: string, options: ReadOptions | undefined): Promise<unknown> {
    const request = this.#request(operation, path);
    if (options !== undefined) this.#attachWatch(request, options.watch);
    return this.#submit(request, options);
  }

  #attachWatch(request: Request, listener: WatchListener | undefined): void {
    if (listener === undefined) return;
    let watcher = this.#oneShotWatches.get(listener);
    if (watcher === undefined) {
      watcher = new OneShotWatch(listener, this.#chroot.length);
      this.#oneShotWatches.set(listener, watcher);
    }
    request.watch = true;
    request.watcher = watcher;
    request.watcherContext = new CallerContext();
  }
}

/** Formats 16 bytes as a UUID, as Curator does. */
function guidOf(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString("hex")
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/**
 * Creates a client and waits until its session is established, for at most `connectTimeoutMs`. On failure the client is
 * closed. After 4 s without a session, it warns once with the cause for each server: on the `logger`, or else as a
 * process warning unless `onSessionEvent` is set.
 * @param connectString "host:port,host:port/chroot" or "dns-srv://name/chroot".
 * @param options Client options, and a `signal` and `timeoutMs` that limit the wait. `timeoutMs` overrides
 *   `connectTimeoutMs`; it is not the session timeout.
 * @throws {@link ConnectionLossError} on timeout, with the reason for each server.
 * @throws {@link AbortError}, {@link AuthFailedError} or {@link ClientOptionError}.
 * @example
 * const client = await connect("zk1:2181,zk2:2181,zk3:2181", { sessionTimeoutMs: 10_000 });
 * const { children } = await client.getChildren("/");
 * await client.close();
 */
export async function connect(connectString: string, options: ClientOptions & CallOptions = {}): Promise<ZooKeeper> {
  throwIfError(callError(CONNECT, arguments.length, options));
  const { signal, timeoutMs, ...otherOptions } = options;
  if (signal?.aborted === true) throw abortError({ op: "connect" }, signal.reason);
  const zk = new ZooKeeper(connectString, otherOptions);
  try {
    return await zk.connected({ ...(signal && { signal }), ...(timeoutMs && { timeoutMs }) });
  } catch (error) {
    void zk.close();
    throw error;
  }
}

/**
 * Milliseconds until the holder of a lock must stop, because its server may be partitioned from the quorum. Infinity if
 * the leader is Vivarium and the session timeout is too short to allow for that.
 */
export function lockRemainingMs(zk: ZooKeeper): number {
  return zk.lockRemainingMs;
}

/** For at least how long the event loop was blocked since the last answered request, or 0. Short blocks do not count. */
export function stalledMs(zk: ZooKeeper): number {
  return zk.stalledMs;
}

/** Whether `lockRemainingMs` is low only because the client has sent no sync or write lately. */
export function needsSyncBeforeLock(zk: ZooKeeper): boolean {
  return zk.needsSyncBeforeLock;
}

/**
 * How long the machine may have slept since a server last responded, in milliseconds. `lockRemainingMs` and
 * `sessionRemainingMs` do not include that time. A jump of the wall clock has the same effect. The response to any request
 * that is made after this call resets it.
 */
export function unconfirmedSleepMs(zk: ZooKeeper): number {
  return zk.sleep.unconfirmedMs;
}

/** How often the machine may have slept since the client was created. */
export function sleepCount(zk: ZooKeeper): number {
  return zk.sleep.jumps;
}

/**
 * Counts the start or the end of a lock that depends on `lockRemainingMs`. A client with such locks pings or syncs often, and warns
 * if a server has cut its session timeout too much for them.
 */
export function countLocks(zk: ZooKeeper, change: 1 | -1): void {
  zk.lockCounter.countLocks(change);
}

/** Reads whether a node is a container or has a TTL. Returns undefined if the server hides that, as Apache ZooKeeper does. */
export async function getLifetime(
  zk: ZooKeeper,
  path: string,
  options?: CallOptions,
): Promise<GetLifetimeResponse | undefined> {
  try {
    return await zk.readLifetime(path, options);
  } catch (error) {
    if (error instanceof UnimplementedError) return undefined;
    throw error;
  }
}

/** Lists the children of a wait queue that a query selects. A server without the extension returns all children. */
export function listWaiters(
  zk: ZooKeeper,
  path: string,
  query: WaitersQuery,
  options: ReadOptions,
): Promise<WaitersResult> {
  return zk.readWaiters(path, query, options);
}

/**
 * Returns the children whose names have `id` between their first two `|`, or undefined if the server cannot search them, as
 * Apache ZooKeeper cannot.
 */
export async function findChildren(
  zk: ZooKeeper,
  path: string,
  id: string,
  options: CallOptions,
): Promise<string[] | undefined> {
  try {
    return await zk.readChildrenWithId(path, id, options);
  } catch (error) {
    if (error instanceof UnimplementedError) return undefined;
    throw error;
  }
}

/** Whether the next write would be sent on the current connection without being queued. */
export function canSendNow(zk: ZooKeeper): boolean {
  return zk.canSendNow;
}

/** Whether the client has terminated or is closing, so that every call fails immediately. */
export function rejectsCalls(zk: ZooKeeper): boolean {
  return zk.rejectsCalls;
}

/** Calls `listener` when a server has accepted a new credential. Returns a function that removes the listener. */
export function onAuthAdded(zk: ZooKeeper, listener: () => void): () => void {
  return zk.credentials.onAdded(listener);
}

const pacedViews = new WeakMap<ZooKeeper, ZooKeeper>();

/**
 * Returns the client's view for bulk operations. Its calls back off after THROTTLEDOP, so those in flight together
 * can take effect in any order, and their arguments must not change until they settle. Recipes that write
 * need the original client.
 * @param onThrottled Called when the view begins to slow down. There is one view, so only the first call sets this.
 */
export function paced(zk: ZooKeeper, onThrottled?: () => void): ZooKeeper {
  const view = pacedViews.get(zk) ?? zk.paced(onThrottled);
  pacedViews.set(zk, view);
  return view;
}

/** The number of operations, up to `maxOperations`, for the next multi of a bulk operation on a {@link paced} view. */
export function batchSize(zk: ZooKeeper, maxOperations: number): number {
  return zk.pacer?.batchSize(maxOperations) ?? maxOperations;
}
