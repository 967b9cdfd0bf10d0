import { type BorrowedReader, ProtocolError, type Writer } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, Feature, OpCode, type Zxid } from "@vivarium/core/protocol";
import type { ServerConfig } from "../config/index.ts";
import {
  type AuthRegistry,
  type DataTree,
  type MultiReadLimits,
  type PrepareOptions,
  type Reads,
  type TxnResult,
  writeResult,
} from "../tree/index.ts";
import { type DiscoverySource, type ExtendedCaller, readsExtensionsNode, readVirtualNode } from "./discovery.ts";
import { EventHistory } from "./event-history.ts";
import { findChildren } from "./find-children.ts";
import { answerCheck } from "./keeper-checks.ts";
import { KeeperReads } from "./keeper-reads.ts";
import { readPart } from "./keeper-request.ts";
import { prepareKeeperWrite } from "./keeper-writes.ts";
import { getLifetime } from "./lifetimes.ts";
import type { OutcomeHistory } from "./outcome-history.ts";
import { PagedChildren } from "./paged-children.ts";
import { WaitQueues } from "./wait-queues.ts";
import { WatchReplay, type WatchReplayStats } from "./watch-replay.ts";
import { WatchReplayBudget } from "./watch-replay-budget.ts";
import { planWrite, type WritePlan } from "./write-plan.ts";
import { type OwnedWrite, type ResolutionStats, type StreamCaller, WriteStreams } from "./write-streams.ts";

/** What the rest of the ensemble supports during one term. */
export interface TermSupport {
  /** Whether the leader accepts extended writes and write streams. False under an Apache leader and in read-only mode. */
  readonly hasCapableLeader: boolean;
  /** Whether a voter is known to have no extensions. */
  hasIncapableVoter(): boolean;
}

export interface ExtensionsOptions {
  readonly config: ServerConfig;
  readonly tree: DataTree;
  readonly auth: AuthRegistry;
  /** Executes Apache's reads. */
  readonly reads: Reads;
  readonly replyLimits: { readonly getChildrenMaxBytes: number; readonly multiReadLimits: MultiReadLimits };
  /** The size of the largest request of any type. */
  readonly maxRequestBytes: number;
  readonly support: TermSupport;
  readonly isReadOnly: boolean;
  readonly stats: WatchReplayStats & ResolutionStats;
  readonly outcomes: OutcomeHistory | null;
  /** Returns the monotonic time. */
  readonly nowMs: () => number;
}

/** The fields of a pending write that the extensions use. */
interface PendingWrite {
  readonly xid: number;
  readonly type: number;
  readonly plan: WritePlan | null;
}

/**
 * The protocol extensions of one term, and the request path's only entry point to them. With
 * `extensionsEnabled=false`, it passes reads and writes on unchanged.
 */
export class Extensions implements DiscoverySource {
  readonly isEnabled: boolean;
  /** The `extendedWrite` option of `Prepare`. */
  readonly prepareWrite: PrepareOptions["extendedWrite"];
  readonly supportsTtlNodes: boolean;
  readonly enforcesQuotas: boolean;
  readonly announcesMultiRead: boolean;
  readonly maxRequestBytes: number;
  /** Null if `watchHistoryBytes` is 0, and in read-only mode, where the tree may hold uncommitted transactions. */
  readonly watchReplay: WatchReplay | null;
  readonly #streams: WriteStreams;
  readonly #tree: DataTree;
  readonly #isReadOnly: boolean;
  readonly #reads: Reads;
  readonly #keeperReads: KeeperReads;
  readonly #support: TermSupport;
  readonly #pagedChildren: PagedChildren;
  readonly #waitQueues: WaitQueues;

  constructor(options: ExtensionsOptions) {
    const { config, tree, auth, reads, replyLimits, support, isReadOnly, stats, outcomes } = options;
    this.isEnabled = config.extensionsEnabled;
    this.prepareWrite = this.isEnabled ? (context, request) => prepareKeeperWrite(context, request, config) : undefined;
    this.#tree = tree;
    this.#isReadOnly = isReadOnly;
    this.supportsTtlNodes = config.extendedTypesEnabled;
    this.enforcesQuotas = config.enforceQuota;
    this.announcesMultiRead = this.isEnabled && config.announceMultiRead;
    this.maxRequestBytes = options.maxRequestBytes;
    const history = tree.changeRecorder;
    const budget = new WatchReplayBudget(config.watchHistoryBytes, options.nowMs);
    this.watchReplay =
      history instanceof EventHistory && !isReadOnly ? new WatchReplay({ tree, auth, history, budget, stats }) : null;
    const { hasCapableLeader } = support;
    this.#streams = new WriteStreams({ hasCapableLeader, outcomes, maxReplyBytes: config.maxBufferBytes, stats });
    this.#reads = reads;
    // ClickHouse and our client 1.0 send larger batches than Apache's default allows. The size limits still apply.
    const maxOps = config.given.has("multiRead.maxOps") ? replyLimits.multiReadLimits.maxOps : Number.POSITIVE_INFINITY;
    const limits = { ...replyLimits, multiReadLimits: { ...replyLimits.multiReadLimits, maxOps } };
    this.#keeperReads = new KeeperReads({ tree, auth, reads, maxNodes: config.listMaxNodes, ...limits });
    this.#support = support;
    this.#pagedChildren = new PagedChildren({ tree, reads });
    this.#waitQueues = new WaitQueues({ tree, reads });
  }

  /** The features that this connection can use. */
  features(caller: ExtendedCaller): Feature[] {
    const features: Feature[] = [
      Feature.pagedChildren,
      Feature.keeperReads,
      Feature.lifetimes,
      Feature.waitQueues,
      Feature.findChildren,
    ];
    if (this.#support.hasCapableLeader) features.push(Feature.keeperWrites);
    if (this.watchReplay !== null) features.push(Feature.watchReplay);
    if (this.#streams.isOfferedTo(caller)) features.push(Feature.writeResolution);
    return features;
  }

  /**
   * Keeper's nodes are hidden in a mixed ensemble, because the replicas of a ClickHouse table must see the same flags on
   * every server.
   */
  servesKeeper(): boolean {
    return !this.#support.hasIncapableVoter();
  }

  /**
   * Executes any read, extended or not, and returns an ErrorCode. Writes nothing unless that is OK. An undecodable
   * request gives MARSHALLINGERROR.
   */
  read(type: number, caller: ExtendedCaller, reader: BorrowedReader, writer: Writer): number {
    if (!this.isEnabled) return this.#reads.execute(type, caller, reader, writer);
    const start = writer.length;
    try {
      const err = this.#dispatch(type, caller, reader, writer);
      if (err !== ErrorCode.OK) writer.truncate(start);
      return err;
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      writer.truncate(start);
      return this.#reads.refuse(type, error);
    }
  }

  /** Returns the plan of a write that uses Keeper's operations, or null for any other write. */
  planWrite(type: number, caller: ExtendedCaller, reader: BorrowedReader): WritePlan | null {
    return this.isEnabled ? planWrite(type, caller.dialect, reader) : null;
  }

  /**
   * Checks a client's write before it is submitted. Numbers it if its connection has a write stream, and wraps it if it has
   * a plan.
   * @returns OK, or the error with which to answer the request
   */
  acceptWrite(caller: StreamCaller, request: PendingWrite, write: OwnedWrite): number {
    const { plan } = request;
    // An Apache leader would never answer such a write. In read-only mode, the write path gives a more exact error.
    if (plan !== null && !this.#support.hasCapableLeader && !this.#isReadOnly) return ErrorCode.UNIMPLEMENTED;
    const err = this.#streams.accept(caller, request, write.reader);
    if (err !== ErrorCode.OK) return err;
    if (caller.stream !== null) write.stream = caller.stream.next(request);
    if (plan !== null) {
      write.type = ExtendedOp.extendedWrite;
      write.reader = plan.wrap(write.reader);
    }
    return ErrorCode.OK;
  }

  /** Writes the body of the reply to any write, extended or not, and returns the ErrorCode for its header. */
  writeReply(
    caller: StreamCaller,
    { type, plan }: PendingWrite,
    zxid: Zxid,
    result: TxnResult,
    writer: Writer,
  ): number {
    if (type === ExtendedOp.openStream) return this.#streams.writeReply(caller, zxid, result.err, writer);
    return writeResult(writer, this.#tree.nodes, type, plan === null ? result : plan.resultOf(result));
  }

  #dispatch(type: number, caller: ExtendedCaller, reader: BorrowedReader, writer: Writer): number {
    switch (type) {
      case OpCode.getData:
        return this.#getData(caller, reader, writer);
      case ExtendedOp.checkNotExists:
        return answerCheck(readPart(type, reader).op, caller, this.#tree.nodes, this.#reads);
      case OpCode.multiRead:
        if (caller.dialect === "apache") return this.#reads.execute(type, caller, reader, writer);
        return this.#keeperReads.multiRead(caller, reader, writer);
      case ExtendedOp.filteredList:
      case ExtendedOp.listWithData:
        return this.#keeperReads.list(type, caller, reader, writer);
      case ExtendedOp.getEvents:
        return this.watchReplay?.getEvents(caller, reader, writer) ?? ErrorCode.UNIMPLEMENTED;
      case ExtendedOp.listChildren:
        return this.#pagedChildren.listChildren(caller, reader, writer);
      case ExtendedOp.listWaiters:
        return this.#waitQueues.listWaiters(caller, reader, writer);
      case ExtendedOp.getLifetime:
        return getLifetime({ nodes: this.#tree.nodes, reads: this.#reads }, caller, reader, writer);
      case ExtendedOp.findChildren:
        return findChildren({ tree: this.#tree, reads: this.#reads }, caller, reader, writer);
      default:
        return this.#reads.execute(type, caller, reader, writer);
    }
  }

  /**
   * A real `/zookeeper/extensions` is ignored. Otherwise one client could disable the extensions for all others. Keeper's
   * paths are outside the reserved `/zookeeper`, so a real node there may be an application's data and takes precedence.
   */
  #getData(caller: ExtendedCaller, reader: BorrowedReader, writer: Writer): number {
    if (readsExtensionsNode(reader)) return readVirtualNode(this, caller, reader, writer);
    const { offset } = reader;
    const err = this.#reads.execute(OpCode.getData, caller, reader, writer);
    if (err !== ErrorCode.NONODE) return err;
    reader.offset = offset;
    return readVirtualNode(this, caller, reader, writer);
  }
}
