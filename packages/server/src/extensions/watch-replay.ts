import { type BorrowedReader, utf8Length, type Writer } from "@vivarium/core/jute";
import {
  type ACL,
  ErrorCode,
  EventType,
  GET_EVENTS_MAX_PATHS,
  GetEventsRequest,
  GetEventsResponse,
  type Id,
  Perms,
  parentOf,
  REPLY_HEADER_BYTES,
  type ReplayedEvent,
  WatchReplayStatus,
} from "@vivarium/core/protocol";
import { type AuthRegistry, type Caller, type DataTree, NONE, PARSED_BYTE_WEIGHT, SubtreeMap } from "../tree/index.ts";
import type { EventHistory, HistoryCursor } from "./event-history.ts";
import { PathFilter } from "./path-filter.ts";
import type { WatchReplayBudget } from "./watch-replay-budget.ts";

/**
 * The work after which a page ends, in bytes of skipped records. That is about 20,000 typical records under other paths,
 * or 2,300 that must be decoded. The client asks for the next page, so this limits no result.
 */
const PAGE_WEIGHT = 1 << 20;
const ACL_ENTRY_WEIGHT = 128;
/** The encoded size of a reply without events, and of an event without its path. */
const EMPTY_REPLY_BYTES = REPLY_HEADER_BYTES + 20;
const EVENT_BYTES = 16;

/** Running totals for the metrics. */
export interface WatchReplayStats {
  watchEventsReplayed: number;
  watchReplayGaps: number;
}

export interface WatchReplayOptions {
  readonly tree: DataTree;
  readonly auth: AuthRegistry;
  readonly history: EventHistory;
  readonly budget: WatchReplayBudget;
  readonly stats: WatchReplayStats;
}

/**
 * Answers getEvents: the events that persistent watches on the given paths would have received since a zxid. The request
 * is stateless, and needs no watch on the server.
 */
export class WatchReplay {
  readonly history: EventHistory;
  readonly #options: WatchReplayOptions;

  constructor(options: WatchReplayOptions) {
    this.history = options.history;
    this.#options = options;
  }

  /** Returns an ErrorCode. @throws ProtocolError if the request cannot be decoded */
  getEvents(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const request = GetEventsRequest.read(reader);
    const pathCount = request.persistentPaths.length + request.recursivePaths.length;
    if (pathCount > GET_EVENTS_MAX_PATHS || request.fromChange < 0) return ErrorCode.BADARGUMENTS;
    const { budget, stats } = this.#options;
    const scan = new PageScan(this.#options, request, caller.authInfo);
    const response = scan.run((remainingBytes) => budget.admit(caller, remainingBytes));
    budget.charge(caller, scan.weight);
    stats.watchEventsReplayed += response.events.length;
    if (response.status === WatchReplayStatus.gap) stats.watchReplayGaps++;
    GetEventsResponse.write(writer, response);
    return ErrorCode.OK;
  }
}

/** Collects one page of events. */
class PageScan {
  readonly #options: WatchReplayOptions;
  readonly #request: GetEventsRequest;
  readonly #authInfo: readonly Id[];
  readonly #filter: PathFilter;
  readonly #watched: ReplayedPaths;
  readonly #events: ReplayedEvent[] = [];
  /** Only the first check of an ACL adds weight, because the registry caches the result. */
  readonly #checkedAcls = new Set<readonly ACL[]>();
  #replyBytes = EMPTY_REPLY_BYTES;
  #weight = 0;

  constructor(options: WatchReplayOptions, request: GetEventsRequest, authInfo: readonly Id[]) {
    this.#options = options;
    this.#request = request;
    this.#authInfo = authInfo;
    this.#filter = new PathFilter(request, options.tree.hashSeed);
    this.#watched = new ReplayedPaths(request, options.tree.hashSeed);
  }

  /** The work done so far. */
  get weight(): number {
    return this.#weight;
  }

  /** @param admit Whether the budget allows a scan of so many bytes. If not, the watch replay ends with a gap. */
  run(admit: (remainingBytes: number) => boolean): GetEventsResponse {
    const { history, tree } = this.#options;
    const { fromZxid, fromChange } = this.#request;
    const nextZxid = tree.lastProcessedZxid + 1;
    if (fromZxid <= history.floorZxid) return this.#end(WatchReplayStatus.gap, fromZxid, fromChange);
    if (fromZxid > nextZxid) return this.#end(WatchReplayStatus.gap, fromZxid, fromChange);
    const cursor = history.seek(fromZxid, fromChange);
    while (cursor.next()) {
      if (cursor.zxid < fromZxid || (cursor.zxid === fromZxid && cursor.change < fromChange)) continue;
      const isFirst = this.#weight === 0;
      if (isFirst && !admit(cursor.remainingBytes)) return this.#end(WatchReplayStatus.gap, fromZxid, fromChange);
      const status = this.#weight >= PAGE_WEIGHT ? WatchReplayStatus.more : this.#add(cursor);
      if (status !== undefined) return this.#end(status, cursor.zxid, cursor.change);
    }
    return this.#end(WatchReplayStatus.done, nextZxid, 0);
  }

  #end(status: WatchReplayStatus, nextZxid: number, nextChange: number): GetEventsResponse {
    return { status, nextZxid, nextChange, events: this.#events };
  }

  /** Adds the events of one record, or none of them and returns the status with which the page ends. */
  #add(record: HistoryCursor): WatchReplayStatus | undefined {
    this.#weight += record.sizeBytes;
    if (!record.passes(this.#filter)) return undefined;
    this.#weight += record.sizeBytes * PARSED_BYTE_WEIGHT;
    const events = this.#visibleEvents(record);
    if (events.some(({ path }) => this.#isRevoked(path))) return WatchReplayStatus.gap;
    for (const { path } of events) this.#replyBytes += EVENT_BYTES + utf8Length(path);
    if (this.#replyBytes > this.#request.maxReplyBytes)
      return this.#events.length > 0 ? WatchReplayStatus.more : WatchReplayStatus.gap;
    this.#events.push(...events);
    return undefined;
  }

  /** The events that the caller would have received when the change was applied, in the order of `Znodes`. */
  #visibleEvents(record: HistoryCursor): ReplayedEvent[] {
    const { zxid, type } = record;
    const path = record.readPath() || "/";
    const events: ReplayedEvent[] = [];
    if (this.#watched.hasNode(path) && this.#couldRead(path, record.aclId)) events.push({ zxid, type, path });
    if (type === EventType.NodeDataChanged) return events;
    const parent = parentOf(path);
    if (this.#watched.hasChildrenOf(parent) && this.#couldRead(parent, record.parentAclId))
      events.push({ zxid, type: EventType.NodeChildrenChanged, path: parent });
    return events;
  }

  /**
   * The current roles also applied to every record, because the history forgets its records when the roles change. It also
   * does so when a tenant is deleted. The events of a tenant's subtree go to its current members.
   */
  #couldRead(path: string, recordedAclId: number): boolean {
    return this.#mayRead(path, this.#options.history.aclOf(recordedAclId));
  }

  /** Whether a node exists at the path now, and the caller may not read it. */
  #isRevoked(path: string): boolean {
    const { nodes, acls } = this.#options.tree;
    const node = nodes.findPath(path);
    return node !== NONE && !this.#mayRead(path, acls.get(nodes.aclId(node)));
  }

  #mayRead(path: string, acl: readonly ACL[]): boolean {
    const { tree, auth } = this.#options;
    if (!this.#checkedAcls.has(acl)) this.#weight += acl.length * ACL_ENTRY_WEIGHT;
    this.#checkedAcls.add(acl);
    return auth.permits(tree, { path, acl }, Perms.READ, this.#authInfo, tree.readWork);
  }
}

/** The paths of a request. They match events as the watches in `WatchTable` do. */
class ReplayedPaths {
  readonly #persistent: SubtreeMap<true>;
  readonly #recursive: SubtreeMap<true>;

  constructor({ persistentPaths, recursivePaths }: GetEventsRequest, hashSeed: number | undefined) {
    this.#persistent = new SubtreeMap(hashSeed);
    this.#recursive = new SubtreeMap(hashSeed);
    for (const path of persistentPaths) this.#persistent.set(path, true);
    for (const path of recursivePaths) this.#recursive.set(path, true);
  }

  hasNode(path: string): boolean {
    return this.hasChildrenOf(path) || this.#recursive.candidates(path).some(({ top }) => path.startsWith(top));
  }

  /** Recursive watches get no NodeChildrenChanged. */
  hasChildrenOf(path: string): boolean {
    return !this.#persistent.isEmpty && this.#persistent.get(path) !== undefined;
  }
}
