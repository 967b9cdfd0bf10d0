import { Fifo } from "@vivarium/core/base";
import { type BorrowedBytes, BorrowedReader, copyOf, ProtocolError } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  ForwardedRequestHeader,
  OpCode,
  readSessionTouches,
  sessionHex,
  type Zxid,
} from "@vivarium/core/protocol";
import { type QuorumListener, SKIPPED_IDENTITIES } from "../../quorum-transport/index.ts";
import type { ObserverLink } from "../../service/index.ts";
import type { StepKind } from "../../tree/index.ts";
import {
  type CommittedEntry,
  type Link,
  type LinkOutput,
  ObserverMaster,
  type ObserverMasterInput,
} from "../../zab/index.ts";
import { canRefuse, failingRequest, RELAYED_FOR_APACHE, TOO_MANY_IDENTITIES } from "../leader/forwarded-limits.ts";
import { LearnerStreams, type LearnerStreamsOptions, withCopiedPacket } from "../leader/learner-streams.ts";
import { ReportedSessions } from "../leader/reported-sessions.ts";
import { MachineDriver } from "../machine-driver.ts";
import { machineOptions } from "../term/machine-epochs.ts";
import type { TermOptions } from "../term/term.ts";
import type { Forwarding } from "./learner-path.ts";
import type { LearnerSessions, Revalidation } from "./learner-sessions.ts";

export interface ObserverPortOptions
  extends LearnerStreamsOptions,
    Pick<TermOptions, "membership" | "identity" | "sessionSecret" | "connections"> {
  /** Applies the committed transactions that wait in the committer's queue. */
  applyCommitted(): void;
  /** The setting `observerMasterPort`. */
  readonly port: number;
  readonly epoch: number;
  /** The `Capability` bits to announce. Those that need the leader are set only if it has them too. */
  readonly capabilities: number;
  readonly forwarding: Forwarding;
  readonly sessions: LearnerSessions;
}

const EMPTY = new Uint8Array(0);
const CLOSE_REASON = "this server is no longer a follower";

interface Service {
  readonly listener: QuorumListener;
  readonly machine: ObserverMaster;
  readonly driver: MachineDriver<ObserverMasterInput, LinkOutput>;
  readonly streams: LearnerStreams;
  readonly reportedSessions: ReportedSessions;
}

/**
 * Serves observers on a follower's `observerMasterPort`. Connects the ObserverMaster state machine to the observers'
 * connections and this server's committed transactions, and forwards the observers' requests to the leader.
 *
 *   observers ⇄ streams ⇄ ObserverMaster machine ◄─ committed ─ ServingLearner
 *                                └─ requests, syncs, session touches ─► Forwarding, LearnerSessions ─► leader
 *
 * If the port cannot be bound, the server still follows the leader, and retries until the term ends.
 */
export class ObserverPort {
  readonly #options: ObserverPortOptions;
  readonly #reader = new BorrowedReader(EMPTY);
  /** The listener, state machine and connections that serve the observers; null until the port is open. */
  #service: Service | null = null;
  #isEnded = false;
  /** The last commit that was passed to the observers in this term, or -1. */
  #relayedZxid: Zxid = -1;
  /** The early replies to REVALIDATE for observers that would not delay their clients' reads, in the order of their zxids. */
  readonly #earlyReplies = new Fifo<Revalidation & { readonly link: Link }>();

  constructor(options: ObserverPortOptions) {
    this.#options = options;
  }

  /** Resolves when the port is open or the term has ended. */
  async open(): Promise<void> {
    const listener = await this.#options.connections.listenForObservers(this.#options.port, {
      onStream: (stream) => {
        if (this.#service === null) stream.close("this server is not ready for observers yet");
        else this.#service.streams.connected(stream);
      },
      isCancelled: () => this.#isEnded,
    });
    if (listener === null) return;
    if (this.#isEnded) return listener.close();
    this.#service = this.#serve(listener);
  }

  #serve(listener: QuorumListener): Service {
    const { clock, identity, sessionSecret, epoch, capabilities } = this.#options;
    const { config, database, sessions } = this.#options;
    const machine = new ObserverMaster({
      ...machineOptions(this.#options),
      capabilities,
      epoch,
      clusterId: () => identity.clusterId,
      sessionSecret: sessionSecret.current,
    });
    const driver = new MachineDriver<ObserverMasterInput, LinkOutput>({
      machine,
      clock,
      tick: { type: "tick" },
      perform: (output) => this.#perform(output),
      copyInput: withCopiedPacket,
    });
    const reportedSessions = new ReportedSessions({
      tickTimeMs: config.tickTimeMs,
      exists: (id) => database.tree.sessions.has(id),
      keepAlive: (id, { timeoutMs }) => sessions.recordTouch(id, timeoutMs),
    });
    const streams = new LearnerStreams(this.#options, {
      input: (input) => driver.input(input),
      learners: machine.learners,
      followedEpoch: epoch,
      reportedSessions,
    });
    return { listener, machine, driver, streams, reportedSessions };
  }

  /** The synced observers, for the admin command `observers`. */
  get observers(): ObserverLink[] {
    return this.#service?.streams.observerStats() ?? [];
  }

  /** See {@link LearnerStreams.hasLearner}. */
  hasLearner(serverId: number): boolean {
    return this.#service?.streams.hasLearner(serverId) ?? false;
  }

  /**
   * Disconnects the observers that lag too far behind, because a follower cannot slow down writes for them.
   *
   * @param isThrottled whether to stop reading from observers, because too many requests wait to be sent to the leader
   * @returns the bytes buffered on the remaining connections
   */
  limitBuffers(isThrottled: boolean): number {
    const streams = this.#service?.streams;
    streams?.shedNonVoters();
    streams?.throttleNonVoters(isThrottled);
    return streams?.bufferedBytes ?? 0;
  }

  /** Passes a transaction to the observers once it is committed. This follower may not have applied it yet. */
  committed({ zxid, entry, designatedLeader }: CommittedEntry): void {
    const leaderChange = designatedLeader === undefined ? {} : { designatedLeader };
    this.#service?.driver.input({ type: "committed", zxid, entry, ...leaderChange });
    this.#service?.streams.committed();
    this.#relayedZxid = zxid;
    for (
      let next = this.#earlyReplies.peek();
      next !== undefined && next.zxid <= zxid;
      next = this.#earlyReplies.peek()
    ) {
      this.#earlyReplies.shift();
      this.#respond({ ...next, type: "revalidated" });
    }
  }

  /**
   * Keeps alive the sessions of observers whose ping responses are overdue, by adding those sessions to this follower's
   * next ping response. The leader cannot detect such a stall itself. See {@link ReportedSessions}.
   */
  creditStalls(): void {
    this.#service?.reportedSessions.creditStalls(this.#nowMs);
  }

  get #nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  /** Passes on to the observers what the leader's latest HEARTBEAT has said. */
  relayHeartbeat(hasShortTimeouts: boolean): void {
    this.#service?.streams.sendHeartbeats(hasShortTimeouts);
  }

  /** Pings the observers during a long synchronous step. */
  sendHeartbeat(kind: StepKind): void {
    this.#service?.driver.interrupt({ type: "busy" }, kind);
    this.#service?.streams.flush();
  }

  async end(): Promise<void> {
    this.#isEnded = true;
    if (this.#service === null) return;
    const { driver, streams, listener } = this.#service;
    driver.stop();
    streams.end(CLOSE_REASON);
    await listener.close();
  }

  #perform(output: LinkOutput): void {
    const { sessions } = this.#options;
    switch (output.type) {
      case "request":
        // An earlier request of the same batch may have closed the connection.
        if (!this.#service?.streams.isOpen(output.link)) return;
        return this.#closeIfMalformed(output.link, () => this.#forward(output.link, output.packet));
      case "touch":
        return this.#closeIfMalformed(output.link, () => this.#touch(output.link, output.data));
      case "revalidate": {
        const { link, sessionId, timeOut, acceptsEarlyReply } = output;
        this.#service?.reportedSessions.recordActiveSession(link, { id: sessionId, timeoutMs: timeOut }, this.#nowMs);
        // Like the answer to a sync, the reply must not wait for this server's tree. It could follow the session's end.
        return sessions.revalidate(sessionId, timeOut, (reply) => {
          if (acceptsEarlyReply || reply.zxid <= this.#relayedZxid)
            this.#respond({ ...reply, type: "revalidated", link });
          else this.#earlyReplies.push({ ...reply, link });
        });
      }
      case "sendSnapshot":
        // The snapshot must contain every transaction that has been passed to the observers.
        this.#options.applyCommitted();
        return this.#service?.streams.perform(output);
      default:
        return this.#service?.streams.perform(output);
    }
  }

  #touch(link: Link, data: BorrowedBytes | null): void {
    const nowMs = this.#nowMs;
    this.#service?.reportedSessions.onPingResponse(link, nowMs);
    for (const { sessionId, timeOut } of readSessionTouches(data)) {
      this.#options.sessions.recordTouch(sessionId, timeOut);
      this.#service?.reportedSessions.recordActiveSession(link, { id: sessionId, timeoutMs: timeOut }, nowMs);
    }
  }

  #respond(input: ObserverMasterInput): void {
    this.#service?.driver.input(input);
  }

  /** Runs the handler for an observer's message, and closes the observer's connection if the message is malformed. */
  #closeIfMalformed(link: Link, handle: () => void): void {
    try {
      handle();
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#service?.streams.close(link, error.message);
    }
  }

  #forward(link: Link, { data, authinfo }: BorrowedPacket): void {
    const { forwarding, log } = this.#options;
    const borrowed = data ?? EMPTY;
    // The cast is safe because `forwarding` then copies the request into the send queue before it returns.
    const request = forwarding.consumesImmediately ? (borrowed as Uint8Array) : copyOf(borrowed, 0, borrowed.length);
    this.#reader.resetTo(request);
    const header = ForwardedRequestHeader.read(this.#reader);
    if (header.type === OpCode.sync) {
      // The answer must not wait for this server's tree, because later commits are passed on without waiting.
      return forwarding.sync(request, authinfo ?? [], () => this.#respond({ type: "synced", link }));
    }
    if (header.type === OpCode.createSession && this.#reader.remaining >= 4) {
      const session = { id: header.sessionId, timeoutMs: this.#reader.int() };
      this.#service?.reportedSessions.recordActiveSession(link, session, this.#nowMs);
    }
    if (authinfo === SKIPPED_IDENTITIES && canRefuse(header.type)) {
      log.warn(TOO_MANY_IDENTITIES, { session: `0x${sessionHex(header.sessionId)}` });
      return forwarding.request(failingRequest(header), []);
    }
    forwarding.request(
      request,
      authinfo ?? [],
      this.#service?.machine.learners.hasExtension(link) ? -1 : RELAYED_FOR_APACHE,
    );
  }
}
