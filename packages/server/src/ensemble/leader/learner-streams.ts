import { bool, encode, ProtocolError } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  Capability,
  copyOfPacket,
  type QuorumExtension,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  quorumPacketName,
  readLearnerExtension,
  readLearnerInfo,
  withExtension,
  type Zxid,
  zxidCounter,
  zxidEpoch,
} from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import type { PacketStream } from "../../quorum-transport/index.ts";
import type { ObserverLink } from "../../service/index.ts";
import {
  aliasOf,
  type ConnectedLearners,
  type Link,
  type LinkInput,
  type LinkOutput,
  type LogEntry,
} from "../../zab/index.ts";
import type { HistoryMarks } from "../integrity/history-marks.ts";
import { OutgoingSync } from "../sync/outgoing-sync.ts";
import { assertDurableBeforeSent } from "../term/durable-before-sent.ts";
import type { TermOptions } from "../term/term.ts";
import type { TermWork } from "../term/term-work.ts";
import type { ReportedSessions } from "./reported-sessions.ts";

/** The state machine outputs that only affect a connection. */
export type StreamOutput = Exclude<LinkOutput, { type: "request" | "touch" | "revalidate" }>;

export interface LearnerStreamsOptions
  extends Pick<TermOptions, "config" | "settings" | "stats" | "log" | "alarms" | "limits" | "database" | "memberLog"> {
  readonly clock: Clock;
  readonly work: TermWork;
}

/** How {@link LearnerStreams} reaches the leader or observer master whose connections it owns. */
export interface LinkHandlers {
  /** Passes an input to the state machine's driver. */
  input(input: LinkInput): void;
  readonly learners: ConnectedLearners;
  /** Set only for an observer master: the current epoch, in which an observer may be ahead of the master. */
  readonly followedEpoch?: number;
  /** Called for each packet except REQUEST, before the state machine receives it. */
  onPacket?(link: Link, packet: BorrowedPacket): void;
  /** Called when queued packets have been written to a connection; see `PacketStream.onWrite`. */
  onWrite?(link: Link, packets: number, waitedMs: number): void;
  /** Notified when a connection closes. */
  readonly reportedSessions: Pick<ReportedSessions, "disconnected">;
}

/**
 * The `copyInput` function for {@link MachineDriver}. A packet's data is only valid until `onPacket` returns, so a
 * packet that has to wait in the driver's queue is copied.
 */
export function withCopiedPacket<
  Input extends {
    readonly type: string;
    readonly packet?: BorrowedPacket;
    readonly packets?: readonly BorrowedPacket[];
  },
>(input: Input): Input {
  if (input.packets !== undefined) return { ...input, packets: input.packets.map(copyOfPacket) };
  return input.packet === undefined ? input : { ...input, packet: copyOfPacket(input.packet) };
}

/**
 * An incomplete packet up to this size is not checked against the memory limit until the end of the event-loop turn.
 */
const UNCHECKED_INPUT_BYTES = 4096;
/** The timeout for reading the log on disk for a learner is initLimit divided by this number. */
const LOG_READ_TIMEOUT_DIVISOR = 2;

/**
 * Owns the learner connections of a leader or observer master. It passes incoming packets to the state machine, and
 * executes the state machine's outputs that concern those connections.
 */
export class LearnerStreams {
  readonly #options: LearnerStreamsOptions;
  readonly #handlers: LinkHandlers;
  readonly #marks: HistoryMarks;
  readonly #streams = new Map<Link, PacketStream>();
  /** Deferred OBSERVERINFO packets of observers that are ahead of this observer master, which will catch up shortly. */
  readonly #deferred = new Map<Link, QuorumPacket>();
  /** The sync of each link that has begun one. */
  readonly #syncs = new Map<Link, OutgoingSync>();
  /** The server ID of each Vivarium learner. The state machine gets it only once the common point is known. */
  readonly #serverIds = new Map<Link, number>();
  /** The links that wait for a read of the log on disk. */
  readonly #reading = new Set<Link>();
  /** The links on which a snapshot is being sent. */
  readonly #sendingSnapshot = new Set<Link>();
  /** The links that `throttleNonVoters` has paused. */
  readonly #paused = new Set<Link>();
  /**
   * The chain of pending reads of the log on disk. The log is read for one learner at a time, because each result is
   * held in memory.
   */
  #logReads: Promise<unknown> = Promise.resolve();
  #nextLink: Link = 1;
  /** The reason passed to `end`, or null while connections are accepted. */
  #endReason: string | null = null;

  constructor(options: LearnerStreamsOptions, handlers: LinkHandlers) {
    this.#options = options;
    this.#handlers = handlers;
    this.#marks = options.memberLog.newMarks();
  }

  connected(stream: PacketStream): void {
    if (this.#endReason !== null) return stream.close(this.#endReason);
    const { input, onPacket, onWrite, reportedSessions } = this.#handlers;
    const link = this.#nextLink++;
    // The state machine detects timeouts itself, because it knows when silence is expected.
    stream.setReadTimeout(0);
    this.#streams.set(link, stream);
    let hasLearnerInfo = false;
    stream.onPacket = (packet) => {
      onPacket?.(link, packet);
      const isLearnerInfo =
        packet.type === QuorumPacketType.FOLLOWERINFO || packet.type === QuorumPacketType.OBSERVERINFO;
      if (isLearnerInfo && !hasLearnerInfo) {
        hasLearnerInfo = true;
        return this.#onLearnerInfo(link, copyOfPacket(packet));
      }
      input({ type: "packet", link, packet });
    };
    stream.batching = {
      types: [QuorumPacketType.REQUEST],
      onBatch: (packets) => input({ type: "requests", link, packets }),
    };
    if (onWrite !== undefined) stream.onWrite = (packets, waitedMs) => onWrite(link, packets, waitedMs);
    stream.onPartialPacket = () => {
      if (stream.receivedBytes > UNCHECKED_INPUT_BYTES) this.shedNonVoters();
    };
    stream.onClose = () => {
      this.#syncs.get(link)?.stop();
      this.#syncs.delete(link);
      this.#paused.delete(link);
      this.#deferred.delete(link);
      this.#serverIds.delete(link);
      this.#reading.delete(link);
      if (this.#streams.delete(link)) input({ type: "disconnected", link });
      reportedSessions.disconnected(link, this.#options.clock.monotonicMs());
    };
    input({ type: "connected", link });
  }

  /**
   * Looks up the common point: this server's last transaction at or before the learner's last zxid, where the two
   * histories can be compared. Then passes the learner's FOLLOWERINFO or OBSERVERINFO to the state machine.
   */
  #onLearnerInfo(link: Link, packet: QuorumPacket): void {
    const { memberLog, work } = this.#options;
    const { input, followedEpoch } = this.#handlers;
    let extension: QuorumExtension | null;
    try {
      extension = readLearnerExtension(packet.data);
      if (extension?.history !== undefined && packet.data !== null)
        this.#serverIds.set(link, readLearnerInfo(packet.data).serverid);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return this.close(link, error.message);
    }
    const lastZxid = extension?.history?.lastZxid;
    if (lastZxid === undefined) return input({ type: "packet", link, packet });
    if (zxidEpoch(lastZxid) === followedEpoch && zxidCounter(lastZxid) > 0 && lastZxid > memberLog.committed.last) {
      this.#deferred.set(link, packet);
      return;
    }
    this.#reading.add(link);
    work.track(this.#marks.commonPoint(lastZxid), {
      done: (point) => {
        this.#reading.delete(link);
        input({ type: "commonPoint", link, point });
        input({ type: "packet", link, packet });
      },
    });
  }

  /** Retries the deferred observers after the committed log has grown. */
  committed(): void {
    if (this.#deferred.size === 0) return;
    const deferred = [...this.#deferred];
    this.#deferred.clear();
    for (const [link, packet] of deferred) this.#onLearnerInfo(link, packet);
  }

  /** Sends HEARTBEAT to the serving learners that have `fastFailover`. */
  sendHeartbeats(hasShortTimeouts: boolean): void {
    const packet = quorumPacket(QuorumPacketType.HEARTBEAT, -1, encode(bool, hasShortTimeouts));
    for (const link of this.#handlers.learners.activeWith(Capability.fastFailover))
      this.#streams.get(link)?.send(packet);
  }

  /**
   * Returns the link's connection, or null if it is closed. The connection also identifies the learner as a session
   * owner.
   */
  get(link: Link): PacketStream | null {
    return this.#streams.get(link) ?? null;
  }

  /** Whether a Vivarium server has sent FOLLOWERINFO or OBSERVERINFO on an open connection, possibly for a repair. */
  hasLearner(serverId: number): boolean {
    return [...this.#serverIds.values()].some((id) => id === serverId || id === aliasOf(serverId));
  }

  /** Whether a server's sync waits for a read of this server's log on disk. */
  isReadingLogFor(serverId: number): boolean {
    const { learners } = this.#handlers;
    return [...this.#reading].some((link) => (learners.serverOf(link) ?? this.#serverIds.get(link)) === serverId);
  }

  #isVoter(link: Link): boolean {
    return this.#handlers.learners.statusOf(link)?.isVoter === true;
  }

  isOpen(link: Link): boolean {
    return this.#streams.get(link)?.closeReason === null;
  }

  entries(): IterableIterator<[Link, PacketStream]> {
    return this.#streams.entries();
  }

  /** The total size of the send queues and receive buffers of all connections. */
  get bufferedBytes(): number {
    let bytes = 0;
    for (const stream of this.#streams.values()) bytes += bytesOf(stream);
    return bytes;
  }

  /**
   * Disconnects the non-voting peers with the largest buffers until the total fits the limit. The membership does not
   * bound the number of such peers, and throttling commits does not stop new syncs or incomplete packets.
   */
  shedNonVoters(): void {
    const { limits, config } = this.#options;
    // The limit always leaves space for one learner's sync and for the largest request, however small
    // replicationMemoryLimit is.
    const limitBytes = 2 * (limits.backlogBytes + limits.catchUpBytes + config.maxBufferBytes);
    if (this.bufferedBytes <= limitBytes) return;
    const nonVoters = [...this.#streams].filter(
      ([link, { closeReason }]) => closeReason === null && !this.#isVoter(link),
    );
    let totalBytes = nonVoters.reduce((sum, [, stream]) => sum + bytesOf(stream), 0);
    const reason = `the connections of non-voting servers hold ${totalBytes} bytes, the limit is ${limitBytes} (replicationMemoryLimit), and this one holds the most`;
    for (const [link, stream] of nonVoters.sort(([, first], [, second]) => bytesOf(second) - bytesOf(first))) {
      if (totalBytes <= limitBytes) return;
      totalBytes -= bytesOf(stream);
      this.shed(link, reason);
    }
  }

  /**
   * Pauses or unpauses reading from non-voting peers, which throttles the requests that they forward. Voters are never
   * paused, because their ACKs free the memory.
   */
  throttleNonVoters(isThrottled: boolean): void {
    if (!isThrottled && this.#paused.size === 0) return;
    for (const [link, stream] of this.#streams) {
      // A peer that has not sent a packet yet may turn out to be a voter.
      if (isThrottled && stream.packetsReceived > 0 && !this.#isVoter(link)) {
        this.#paused.add(link);
        stream.pause();
      } else if (this.#paused.delete(link)) {
        stream.unpause();
      }
    }
  }

  /** Disconnects a learner to free its buffers. It reconnects and syncs again. */
  shed(link: Link, reason: string): void {
    const stream = this.#streams.get(link);
    if (stream === undefined) return;
    this.#options.log.warn("disconnected a learner to free memory", { peer: stream.name, reason });
    stream.abort(reason);
  }

  /** Returns the connection stats of the synced observers, for the admin command `observers`. */
  observerStats(): ObserverLink[] {
    const { learners } = this.#handlers;
    return learners.observers.flatMap((link) => {
      const stream = this.#streams.get(link);
      const serverId = learners.serverOf(link);
      return stream === undefined || serverId === undefined ? [] : [{ serverId, ...stream.stats }];
    });
  }

  /** Writes all queued packets now instead of at the end of the event-loop turn. */
  flush(): void {
    for (const stream of this.#streams.values()) stream.flush();
  }

  end(reason: string): void {
    this.#endReason = reason;
    for (const stream of this.#streams.values()) stream.close(reason);
  }

  perform(output: StreamOutput): void {
    switch (output.type) {
      case "send":
        this.#send(output.to, output.packet);
        // Write a ping immediately. Its response is timed from now, so a pause of this process before the end of the
        // event-loop turn would be blamed on the learner.
        if (output.packet.type === QuorumPacketType.PING) this.flush();
        return;
      case "sendSnapshot":
        return this.#sendSnapshot(output.to);
      case "readLog":
        return this.#readLog(output);
      case "close":
        return this.close(output.link, output.reason);
      case "refuse":
        return this.#refuse(output.link, output.reason);
    }
  }

  #send(to: readonly Link[], packet: BorrowedPacket): void {
    assertDurableBeforeSent(packet, this.#options.database.storage, zxidEpoch(packet.zxid));
    const overwrites = packet.type === QuorumPacketType.SNAP || packet.type === QuorumPacketType.TRUNC;
    for (const link of to) this.#streams.get(link)?.send(overwrites ? this.#withDigestAlarm(link, packet) : packet);
    switch (packet.type) {
      case QuorumPacketType.DIFF:
      case QuorumPacketType.TRUNC:
      case QuorumPacketType.SNAP:
        for (const link of to) this.#beginSync(link, packet.type);
        return;
      case QuorumPacketType.NEWLEADER:
        for (const link of to) this.#syncs.get(link)?.newLeaderQueued();
        return;
      case QuorumPacketType.UPTODATE:
        for (const link of to) this.#syncs.get(link)?.upToDateQueued();
        return;
    }
  }

  /** Adds this server's open digest alarm to SNAP or TRUNC, so that a Vivarium learner preserves its files. */
  #withDigestAlarm(link: Link, packet: BorrowedPacket): BorrowedPacket {
    const digestAlarmZxid = this.#options.database.digestAlarm.zxid;
    if (digestAlarmZxid === undefined || !this.#handlers.learners.hasExtension(link)) return packet;
    return { ...packet, data: withExtension(new Uint8Array(0), { capabilities: 0, digestAlarmZxid }) };
  }

  /** Disconnects the learners to which a snapshot is being sent. They have not received NEWLEADER, and store nothing. */
  abandonSnapshots(reason: string): void {
    for (const link of this.#sendingSnapshot) this.close(link, reason);
  }

  /** @param type DIFF, TRUNC or SNAP */
  #beginSync(link: Link, type: number): void {
    const { config, clock, log, stats, database } = this.#options;
    const { input, learners } = this.#handlers;
    if (type !== QuorumPacketType.SNAP) {
      stats.diffsSent++;
      stats.diffSyncsInFlight.add(learners.counts.diffSyncsInProgress);
    }
    const stream = this.#streams.get(link);
    if (stream === undefined) return;
    const sync = new OutgoingSync({
      clock,
      log,
      tickTimeMs: config.tickTimeMs,
      stream,
      serverId: learners.serverOf(link),
      mode: quorumPacketName(type),
      snapshotBytes: type === QuorumPacketType.SNAP ? database.tree.snapshotBytes : 0,
      onProgress: (bytes) => input({ type: "syncProgress", link, bytes }),
    });
    this.#syncs.set(link, sync);
  }

  close(link: Link, reason: string): void {
    const stream = this.#streams.get(link);
    if (stream === undefined) return;
    this.#options.log.warn("closed the connection of a learner", { peer: stream.name, reason });
    stream.close(reason);
  }

  #refuse(link: Link, reason: string): void {
    this.#options.alarms.error(
      "refused a server whose history differs from this ensemble's. If the ensemble's data is correct, run `vivarium repair` on that server, which keeps a copy of its files. Stop it if it is an Apache ZooKeeper server, because it can still win the next election. See docs/operations/repair.md#diverged-histories",
      { reason },
    );
    this.#streams.get(link)?.close(reason);
  }

  #sendSnapshot(link: Link): void {
    const stream = this.#streams.get(link);
    if (stream === undefined) return;
    const { database, stats, work } = this.#options;
    const { input, learners } = this.#handlers;
    const source = database.tree.snapshotSource();
    stats.snapshotsSent++;
    stats.snapshotSyncsInFlight.add(learners.counts.snapSyncsInProgress);
    this.#sendingSnapshot.add(link);
    const sent = stream.sendSnapshot(source).finally(() => this.#sendingSnapshot.delete(link));
    work.track(sent, {
      done: () => input({ type: "snapshotSent", link }),
      failed: (error) => stream.close(`the snapshot could not be sent: ${error.message}`),
    });
  }

  #readLog({ link, from, through }: { link: Link; from: Zxid; through: Zxid }): void {
    const { settings, clock, limits, memberLog, work } = this.#options;
    const { input } = this.#handlers;
    const range = { from, through, maxBytes: limits.catchUpBytes };
    const read = () => (this.get(link)?.closeReason === null ? memberLog.read(range) : null);
    const reading = this.#logReads.then(read);
    // Drop the result, so that the chain does not retain the entries. A failure is handled below.
    this.#logReads = reading.then(
      () => {},
      () => {},
    );
    // The learner receives nothing during the read, and disconnects after initLimit. On timeout, fall back to a
    // snapshot and ignore the late result.
    const timeoutMs = settings.timeouts.initTimeoutMs / LOG_READ_TIMEOUT_DIVISOR;
    const finish = (entries: LogEntry[] | null): void => {
      this.#reading.delete(link);
      input({ type: "logRead", link, entries });
    };
    const giveUp = () => finish(null);
    this.#reading.add(link);
    const timer = clock.setTimer(timeoutMs, giveUp, { background: true });
    work.track(
      reading.finally(() => timer.cancel()),
      {
        done: finish,
        failed: giveUp,
      },
    );
  }
}

function bytesOf(stream: PacketStream): number {
  return stream.queuedBytes + stream.receivedBytes;
}
