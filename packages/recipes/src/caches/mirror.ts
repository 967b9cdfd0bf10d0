import {
  type CallOptions,
  type LostEvent,
  NoAuthError,
  type Watch,
  type WatchEvent,
  type ZooKeeper,
} from "@vivarium/client";
import {
  Deadline,
  isSessionReplaced,
  NO_TIMEOUT,
  onAuthAdded,
  parentOf,
  retryInSession,
} from "@vivarium/client/internal";
import { type ErrorSource, reportError } from "../core/background-errors.ts";
import { awaitCleanUpBriefly } from "../core/clean-up.ts";
import { checkChroot } from "../core/parents.ts";
import { BusyNodes } from "./busy-nodes.ts";
import type { CacheOptions } from "./cache-options.ts";
import type { NodeChange } from "./changes/differences.ts";
import { differences } from "./changes/differences.ts";
import { ByteColumn, type Column, ValueColumn } from "./columns.ts";
import { NodeReader } from "./node-reader.ts";
import { NodeTable } from "./node-table.ts";
import { addPersistentWatch, throwWatchLost } from "./persistent-watch.ts";
import { type ReadResult, type Step, Timeline } from "./timeline.ts";

export interface MirrorOptions<T> extends CacheOptions<T> {
  /** The number of levels to cache below the path. 0 caches only the node itself. */
  readonly depth: number;
  /** Whether to cache a node below the path. It must also return false for the descendants of an omitted node. */
  readonly includes: (path: string) => boolean;
}

/** Called for each new view. `changes` is empty for the first one. */
type ViewListener = (changes: readonly NodeChange[]) => void;

interface SubtreeCopy<T> {
  readonly nodes: NodeTable<T>;
  readonly problems: Map<string, Error>;
  /** A lower bound on the zxid of this copy. It rises with the mzxid and pzxid of each node read. */
  since: number;
}

const MAX_READS = 4000;

/**
 * Maintains an in-memory copy of a subtree. The copy is consistent as of one zxid, unless waiting for that would
 * let it fall behind.
 *
 * ```text
 * add watch ─► read all nodes ─► events ─► read the affected nodes ─► publish a view ─► …
 *                    ▲             │
 *                    └──── gap ◄───┘
 * ```
 *
 * A view is published within one event-loop turn, so readers never see a partial update. After a reconnect, a Vivarium
 * server replays the missed events, which are handled like live ones. If the watch reports a gap instead,
 * the subtree is reloaded into a second table and the two are compared by czxid, mzxid and checksum. This detects
 * re-created nodes, which a comparison of versions (as in Curator's `CuratorCache`) would miss.
 */
export class Mirror<T> {
  /** The zxid of the published copy, or 0 until the initial load has completed. */
  zxid = 0;
  /** Whether the published copy equals the subtree at `zxid`. */
  isConsistent = false;
  readonly #source: ErrorSource;
  readonly #zk: ZooKeeper;
  readonly #path: string;
  readonly #options: MirrorOptions<T>;
  readonly #reader: NodeReader<T>;
  #published: SubtreeCopy<T>;
  /** A copy that is being loaded, or is loaded and not published yet. */
  #next: SubtreeCopy<T> | null = null;
  #timeline = new Timeline<T>();
  #hasGap = false;
  /** The session has ended and will not be renewed. */
  #isLost = false;
  /** The options of requests that are repeated until they succeed. Their signal stops the mirror. */
  #limits: CallOptions = NO_TIMEOUT;
  #onView: ViewListener = () => undefined;
  /** Whether the view has all changes from before the last load or reconnection. */
  #isCaughtUp = false;
  /** Whether a request has been sent since the last gap or change of the session's state. */
  #hasSentRequest = false;
  /** The position in the timeline before which all missed events lie, or null until a response has proved that. */
  #missedEventsEnd: number | null = null;
  /** Whether an event has arrived or the session's state has changed since `#catchUp` sent its last requests. */
  #isAwake = false;
  #wake: () => void = () => undefined;

  constructor(source: ErrorSource, options: MirrorOptions<T>) {
    const { codec, maxReads = MAX_READS } = options;
    const { zk, path } = source;
    this.#source = source;
    this.#zk = zk;
    this.#path = path;
    this.#options = options;
    this.#reader = new NodeReader(zk, { codec, maxReads });
    this.#published = this.#emptyCopy();
  }

  get nodes(): NodeTable<T> {
    return this.#published.nodes;
  }

  get problems(): ReadonlyMap<string, Error> {
    return this.#published.problems;
  }

  get isCurrent(): boolean {
    // Reading the state makes the client notice a process pause.
    return this.#zk.state === "connected" && this.#isCaughtUp && !this.#isEnded;
  }

  #emptyCopy(): SubtreeCopy<T> {
    const column = (this.#options.codec === undefined ? new ByteColumn() : new ValueColumn<T>()) as Column<T>;
    return { nodes: new NodeTable(column), problems: new Map(), since: this.#zk.session.lastZxid ?? 0 };
  }

  /**
   * Keeps the copy updated until `stop` is aborted. Call it only once.
   * @throws MissingChrootError, the session's error if it ends, or the error of a failed read
   */
  async run(stop: AbortSignal, onView: ViewListener): Promise<void> {
    const zk = this.#zk;
    const path = this.#path;
    this.#limits = { signal: stop, ...NO_TIMEOUT };
    this.#onView = onView;
    const deadline = new Deadline(zk, { signal: stop }, { op: "start", path });
    const stopListening = zk.onSessionEvent(({ type }) => {
      if (type === "suspended" || type === "maybeExpired" || type === "connected") this.#markStale();
    });
    // The server has sent no events for the nodes that the client could not read, so any node may be missing.
    const stopListeningToAuth = onAuthAdded(zk, () => {
      this.#hasGap = true;
      this.#markStale();
    });
    const listener = (event: WatchEvent | LostEvent): void => this.#onWatchEvent(event);
    let watch: Watch | undefined;
    try {
      watch = await addPersistentWatch(zk, deadline, path, { recursive: this.#options.depth > 0, listener });
      this.#markStale();
      await deadline.wait(this.#follow(watch));
    } catch (error) {
      if (!stop.aborted) throw error;
    } finally {
      deadline.stop();
      stopListening();
      stopListeningToAuth();
      this.#markStale();
      if (watch !== undefined) await awaitCleanUpBriefly(this.#source, watch.close());
    }
  }

  async #follow(watch: Watch): Promise<void> {
    while (!this.#isEnded) {
      try {
        if (this.zxid === 0 || this.#hasGap) await this.#reload(watch);
        await this.#catchUp(watch);
        await this.#waitForEvent();
      } catch (error) {
        if (!isSessionReplaced(this.#zk, error)) throw error;
        this.#hasGap = true;
        this.#markStale();
      }
    }
    if (this.#isLost) await throwWatchLost(this.#zk, this.#path);
  }

  get #isEnded(): boolean {
    return this.#limits.signal?.aborted === true || this.#isLost;
  }

  #onWatchEvent(event: WatchEvent | LostEvent): void {
    if (event.type === "childrenChanged" || this.#levelOf(event.path) > this.#options.depth) return;
    if (event.path !== this.#path && !this.#options.includes(event.path)) return;
    if (event.type === "lost" || event.type === "gap") this.#markStale();
    if (event.type === "lost") this.#isLost = true;
    else if (event.type === "gap") this.#hasGap = true;
    else this.#timeline.push(event);
    if (this.#timeline.needsCompaction) {
      const { nodes } = this.#next ?? this.#published;
      this.#timeline.compact((path) => nodes.has(path) || this.#reader.isReading(path));
    }
    this.#wakeUp();
  }

  /** Returns the depth of `path` below the cache's root. */
  #levelOf(path: string): number {
    if (this.#options.depth === Number.POSITIVE_INFINITY || path === this.#path) return 0;
    let level = 0;
    for (let at = this.#path === "/" ? 0 : this.#path.length; at !== -1; at = path.indexOf("/", at + 1)) level++;
    return level;
  }

  #markStale(): void {
    this.#isCaughtUp = false;
    this.#hasSentRequest = false;
    this.#missedEventsEnd = null;
    this.#wakeUp();
  }

  #wakeUp(): void {
    this.#isAwake = true;
    this.#wake();
  }

  async #waitForEvent(): Promise<void> {
    if (this.#isAwake) return;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
  }

  get #shouldAbandonReads(): boolean {
    return this.#hasGap || this.#isEnded;
  }

  async #reload(watch: Watch): Promise<void> {
    this.#hasGap = false;
    this.#hasSentRequest = true;
    this.#timeline = new Timeline();
    const copy = this.#emptyCopy();
    this.#next = copy;
    const onNodeRead = (path: string, reading: ReadResult<T> | null): Promise<void> | undefined => {
      if (reading === null) return undefined;
      const { mzxid, pzxid } = reading.stat;
      copy.since = Math.max(copy.since, mzxid, pzxid);
      set(copy, path, this.#reuseValue(path, reading));
      if (reading.stat.numChildren === 0 || this.#levelOf(path) >= this.#options.depth) return undefined;
      return this.#reader.childrenOf(path, this.#limits).then((names) => {
        for (const name of names) {
          // join() creates a flat string. With a template literal, V8 would also retain the parts.
          const child = [path === "/" ? "" : path, name].join("/");
          if (this.#options.includes(child)) paths.push(child);
        }
      });
    };
    const paths = [this.#path];
    const isComplete = await this.#reader.readAll(paths, onNodeRead, () => this.#shouldAbandonReads);
    if (!isComplete) return;
    if (this.zxid === 0 && copy.nodes.size === 0) await checkChroot(this.#zk);
    // A missing root has no Stat to date its deletion. All events up to this zxid have arrived, so the view includes them.
    copy.since = Math.max(copy.since, watch.zxid);
    copy.nodes.shrinkToFit();
    this.#timeline.begin();
  }

  /** Reuses the published value of an unchanged node, so that its object identity is stable. */
  #reuseValue(path: string, reading: ReadResult<T>): ReadResult<T> {
    const { nodes, problems } = this.#published;
    const { stat, checksum, problem } = reading;
    const { codec, keepLast = false } = this.#options;
    if (codec === undefined) return reading;
    const hasSameZxids = nodes.czxid(path) === stat.czxid && nodes.mzxid(path) === stat.mzxid;
    // Zxids can repeat in a replaced ensemble.
    const isSame = hasSameZxids && nodes.checksum(path) === checksum && !problems.has(path);
    if (!(isSame || (keepLast && problem !== undefined))) return reading;
    return { ...reading, data: nodes.get(path)?.data };
  }

  /**
   * Applies pending events, in rounds of reads. Sends at least one request, because its response proves that all
   * earlier events have arrived.
   */
  async #catchUp(watch: Watch): Promise<void> {
    const timeline = this.#timeline;
    const busyNodes = new BusyNodes();
    while (!this.#shouldAbandonReads) {
      this.#isAwake = false;
      const pushedAtRequest = timeline.startRound();
      // The responses of the load or of the previous round came after any replayed events.
      if (this.#hasSentRequest) this.#missedEventsEnd ??= pushedAtRequest;
      this.#hasSentRequest = true;
      const zxidAtRequest = this.#zk.session.lastZxid ?? 0;
      await this.#readChangedNodes(busyNodes, pushedAtRequest);
      if (this.#shouldAbandonReads) return;

      let steps = timeline.take(pushedAtRequest);
      const isBehind = steps === null || timeline.hasStepsBefore(pushedAtRequest);
      const canWait = !isBehind || (!timeline.isOverdue && busyNodes.isCheapToRead(timeline.pathsToRead));
      if (!canWait) steps = [...(steps ?? []), ...timeline.takeInconsistent(pushedAtRequest)];
      if (steps === null) continue;

      const lacksMissedEvents = timeline.hasStepsBefore(this.#missedEventsEnd ?? timeline.pushed);
      if (this.#hasSentRequest && !lacksMissedEvents && this.#zk.state === "connected") this.#isCaughtUp = true;
      let confirmedZxid = timeline.length === 0 || !canWait ? zxidAtRequest : 0;
      // Only a later response can date an event that has no zxid.
      if (timeline.length === 0 && steps.at(-1)?.zxid === null) confirmedZxid = Math.max(confirmedZxid, watch.zxid);
      this.#publish(steps, { confirmedZxid, isConsistent: canWait });
      if (timeline.length === 0) return;
    }
  }

  async #readChangedNodes(busyNodes: BusyNodes, pushedAtRequest: number): Promise<void> {
    const timeline = this.#timeline;
    const { pathsToRead } = timeline;
    if (pathsToRead.length === 0) return this.#roundTrip();
    const onResult = (path: string, reading: ReadResult<T> | null): undefined => {
      busyNodes.recordSize(path, reading?.stat.dataLength ?? 0);
      timeline.recordRead(path, reading, pushedAtRequest);
    };
    const readEach = (paths: string[]) => this.#reader.readAll(paths, onResult, () => this.#shouldAbandonReads);
    const busyPaths = new Set(busyNodes.startRound(pathsToRead));
    if (!this.#reader.canMultiRead) busyPaths.clear();
    const [, hasReadBusyPaths] = await Promise.all([
      readEach(pathsToRead.filter((path) => !busyPaths.has(path))),
      busyPaths.size === 0 ||
        this.#reader.readAtomically([...busyPaths], onResult, (path) => timeline.hasStepsFor(path)),
    ]);
    if (!hasReadBusyPaths) await readEach(pathsToRead.filter((path) => busyPaths.has(path)));
  }

  async #roundTrip(): Promise<void> {
    try {
      await retryInSession(this.#zk, () => this.#zk.exists(this.#path, this.#limits));
    } catch (error) {
      // Any response proves that earlier events have arrived, even a NoAuth error.
      if (!(error instanceof NoAuthError)) throw error;
    }
  }

  /** Publishes a view. `confirmedZxid` is a zxid up to which the subtree is known to have no further changes. */
  #publish(
    steps: readonly Step<T>[],
    { confirmedZxid, isConsistent }: { confirmedZxid: number; isConsistent: boolean },
  ): void {
    const next = this.#next;
    const isFirst = this.zxid === 0;
    const before = this.#published;
    this.#next = null;
    if (next !== null) this.#published = next;
    let changes = apply(this.#published, steps, this.#options.keepLast);
    if (next !== null) changes = isFirst ? [] : differences(before.nodes, next.nodes);
    this.zxid = Math.max(next?.since ?? this.zxid, confirmedZxid, steps.at(-1)?.zxid ?? 0);
    const wasConsistent = this.isConsistent;
    this.isConsistent = isConsistent;
    if (next === null && changes.length === 0 && isConsistent === wasConsistent) return;
    this.#reportProblem(isFirst ? [...this.problems.keys()] : changes.map(({ path }) => path));
    this.#onView(changes);
  }

  /** Reports the first unreadable node among `paths`. One report per view keeps a large subtree from flooding the log. */
  #reportProblem(paths: readonly string[]): void {
    const { problems } = this;
    const path = paths.find((candidate) => problems.has(candidate));
    if (path !== undefined) reportError(this.#source, `cannot read ${path}`, problems.get(path));
  }
}

function set<T>({ nodes, problems }: SubtreeCopy<T>, path: string, reading: ReadResult<T>): void {
  const { data, stat, checksum, problem } = reading;
  nodes.set(path, data, stat, checksum);
  if (problem !== undefined) problems.set(path, problem);
  else if (problems.size > 0) problems.delete(path);
}

function apply<T>(copy: SubtreeCopy<T>, steps: readonly Step<T>[], keepsLast = false): NodeChange[] {
  const changes: NodeChange[] = [];
  const stats = new Map(steps.flatMap(({ path, reading }) => (reading ? [[path, reading.stat]] : [])));
  /** Created nodes whose data a later step provides. They are inserted and reported early, to precede their children. */
  const placeholders = new Set<string>();
  /** The nodes that were deleted before they could be read. They are not reported, so neither are their children. */
  const vanished = new Set<string>();
  for (const { type, path, zxid, reading } of steps) {
    const change = { path, zxid, observed: true };
    if (type === "deleted" || reading === null || (vanished.size > 0 && vanished.has(parentOf(path)))) {
      copy.problems.delete(path);
      placeholders.delete(path);
      if (copy.nodes.delete(path)) changes.push({ type: "deleted", ...change });
    } else if (reading !== undefined) {
      const isNew = !copy.nodes.has(path);
      if (!placeholders.delete(path) || isNew) changes.push({ type: isNew ? "created" : "dataChanged", ...change });
      const keepsOldValue = keepsLast && reading.problem !== undefined;
      set(copy, path, keepsOldValue ? { ...reading, data: copy.nodes.get(path)?.data } : reading);
    } else if (!copy.nodes.has(path)) {
      const stat = stats.get(path);
      if (stat !== undefined) {
        copy.nodes.set(path, undefined, stat);
        placeholders.add(path);
        changes.push({ type: "created", ...change });
      }
    }
    if (type === "deleted" || copy.nodes.has(path)) vanished.delete(path);
    else vanished.add(path);
  }
  return changes;
}
