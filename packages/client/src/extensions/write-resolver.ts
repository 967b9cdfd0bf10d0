import { copyBytes, Reader, type Writer } from "@vivarium/core/jute";
import {
  ErrorCode,
  ExtendedOp,
  errorName,
  Feature,
  OpCode,
  OpenStreamRequest,
  OpenStreamResponse,
  STAT_BYTES,
  type Stat,
  type WriteOutcome,
  type Zxid,
} from "@vivarium/core/protocol";
import type { Counters } from "../counters.ts";
import type { Credentials } from "../credentials.ts";
import type { Operation, Request } from "../request.ts";
import {
  type ConnectionLoss,
  connectionLost,
  earlierWriteLost,
  errorForResponse,
  malformedResponse,
} from "../request-failures.ts";
import type { RequestQueue } from "../request-queue.ts";
import { readStat } from "../stat.ts";
import type { Features } from "./features.ts";
import { InternalRequest } from "./internal-request.ts";
import type { OpeningStep } from "./negotiation.ts";
import { type Action, isUnchangedSince, planResolution } from "./resolution-plan.ts";

export interface WriteResolverOptions {
  extensions: boolean;
  resolveWrites: boolean;
  /** How long after a connection loss writes may wait for their outcomes. */
  resolveTimeoutMs: number;
  /** How many times a write that was not applied is resent. */
  writeRetries: number;
  maxReplyBytes: number;
}

interface ResolverHost {
  readonly queue: RequestQueue;
  readonly credentials: Credentials;
  readonly counters: Counters;
}

const NO_ANCHOR = 0;
/** The size of the buffers that hold the copies of writes in flight. A larger write gets its own buffer. */
const CHUNK_BYTES = 16 * 1024;
/** The reads whose result can be checked with {@link isUnchangedSince}. */
const READS_WITH_STAT: readonly number[] = [OpCode.exists, OpCode.getData, OpCode.getChildren2];

const openStream: Operation = {
  code: ExtendedOp.openStream,
  name: "openStream",
  writes: false,
  encode: (writer, request) => OpenStreamRequest.write(writer, request.detail as OpenStreamRequest),
  decode: (reader) => OpenStreamResponse.read(reader),
};

/**
 * Learns the outcomes of the writes that were in flight when a connection was lost.
 *
 * The writes of one connection form a stream. The anchor is the zxid of the last reply to one of them, or at first the
 * stream's ID. Opening the next stream fences this one, and returns the outcomes that follow the anchor.
 *
 * Invariants:
 * - While there is an anchor, every write in flight belongs to its stream.
 * - Interrupted requests are resolved only with the anchor of the connection on which they were sent.
 * - No call is sent while there are interrupted requests.
 * - When a write fails here, all queued writes fail in the same step, unless it is a `SEND_ONCE` write.
 *
 * @see docs/internals/write-resolution.md
 */
export class WriteResolver implements OpeningStep {
  readonly #options: WriteResolverOptions;
  readonly #host: ResolverHost;
  /** Whether the current connection has yet to open a stream, or to find that it cannot. */
  #needsStream = false;
  #anchorZxid: Zxid = NO_ANCHOR;
  /** The connection that `queue.interrupted` was sent on. It has no meaning while that list is empty. */
  #lost: { loss: ConnectionLoss; anchorZxid: Zxid; untilMs: number } | undefined;
  /** Reads that were resent although a later write had been logged, with the zxid of that write. */
  readonly #overtaken = new WeakMap<Request, { zxid: Zxid; loss: ConnectionLoss }>();
  #chunk: Uint8Array = new Uint8Array(0);
  #chunkUsed = 0;

  constructor(options: WriteResolverOptions, host: ResolverHost) {
    this.#options = options;
    this.#host = host;
    this.#reset();
  }

  #reset(): void {
    this.#needsStream = this.#options.extensions && this.#options.resolveWrites;
    this.#anchorZxid = NO_ANCHOR;
  }

  // --- the current stream

  /** Whether the request is a write that must wait until `run` has finished on this connection. */
  mustOpenStreamFor({ operation }: Request): boolean {
    return this.#needsStream && operation.writes && operation.code !== OpCode.closeSession;
  }

  /** Whether the next write will wait for `run`. */
  get needsStream(): boolean {
    return this.#needsStream;
  }

  get hasStream(): boolean {
    return this.#anchorZxid !== NO_ANCHOR;
  }

  /**
   * Copies the encoded record of a write for a resend, because the caller may reuse its buffers. Many writes share one
   * buffer, so that a write needs no allocation.
   */
  retain(request: Request, output: Writer, start: number): void {
    const size = output.length - start;
    if (size > CHUNK_BYTES) {
      request.record = Buffer.from(output.written(start));
      request.recordAt = 0;
      return;
    }
    if (size > this.#chunk.length - this.#chunkUsed) {
      this.#chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
      this.#chunkUsed = 0;
    }
    copyBytes(output.bytes, start, size, this.#chunk, this.#chunkUsed);
    request.record = this.#chunk;
    request.recordAt = this.#chunkUsed;
    this.#chunkUsed += size;
  }

  /**
   * Advances the anchor. Call it for each reply to a write of the stream, while the write is still in flight.
   * @throws Error if the stream has been fenced. The connection must then be dropped, and the write is resolved later.
   */
  writeAnswered(zxid: Zxid, err: number): void {
    if (err === ErrorCode.SESSIONMOVED) throw new Error("the session has moved to another connection (SESSIONMOVED)");
    // A write that was refused without a transaction has zxid -1. One of a closed session is not part of the stream.
    if (zxid > 0 && err !== ErrorCode.SESSIONEXPIRED) this.#anchorZxid = zxid;
  }

  // --- connection loss

  /** Keeps the requests that were in flight until their writes are resolved, or else retries or fails them now. */
  connectionLost(requests: Request[], loss: ConnectionLoss, nowMs: number): void {
    const anchorZxid = this.#anchorZxid;
    this.#reset();
    if (anchorZxid !== NO_ANCHOR && requests.some(isPendingWrite)) {
      const { queue } = this.#host;
      for (const request of requests) {
        if (!request.operation.writes && !queue.mayRetryRead(request)) request.fail(connectionLost(request, loss));
      }
      queue.interrupted = requests;
      this.#lost = { loss, anchorZxid, untilMs: nowMs + this.#options.resolveTimeoutMs };
    } else {
      this.#retryReadsAndFailWrites(requests, loss);
    }
  }

  get #pending() {
    return this.#host.queue.interrupted.length > 0 ? this.#lost : undefined;
  }

  /** When `giveUp` is due, or Infinity. */
  get deadlineMs(): number {
    return this.#pending?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  /** Ends the resolution, if there is one, with unknown outcomes. */
  giveUp(reason?: string): void {
    const loss = this.#pending?.loss;
    if (loss === undefined) return;
    const remark = reason === undefined ? undefined : `the outcome is unknown, because ${reason}`;
    this.#retryReadsAndFailWrites(this.#takeInterrupted(), loss, remark);
  }

  #takeInterrupted(): Request[] {
    const { queue } = this.#host;
    const requests = queue.interrupted;
    queue.interrupted = [];
    return requests;
  }

  #retryReadsAndFailWrites(requests: readonly Request[], loss: ConnectionLoss, remark?: string): void {
    const { queue, counters } = this.#host;
    const retries: Request[] = [];
    const lostWrite = requests.find(isOrderedWrite);
    for (const request of requests) {
      if (request.settled) continue;
      if (isPendingWrite(request)) counters.unresolvedWrites++;
      if (queue.mayRetryRead(request)) retries.push(request);
      else if (request.operation.writes) request.fail(connectionLost(request, loss, { mayHaveHappened: true, remark }));
      else request.fail(connectionLost(request, loss));
    }
    this.#failWritesBehind(lostWrite, loss);
    counters.resent += retries.length;
    queue.resend(retries);
  }

  /**
   * Fails the queued writes, so that none is applied without `lostWrite`. Call it before requests are queued for a
   * resend, because those precede `lostWrite`.
   */
  #failWritesBehind(lostWrite: Request | undefined, loss: ConnectionLoss): void {
    if (lostWrite === undefined) return;
    this.#host.queue.failWaiting(isPendingWrite, (request) => earlierWriteLost(request, lostWrite, loss));
  }

  // --- opening a stream

  isNeeded(resumed: boolean): boolean {
    if (!resumed) this.giveUp("the session was not resumed");
    return this.#pending !== undefined;
  }

  run(features: Features, done: () => void): void {
    this.#needsStream = false;
    if (!features.has(Feature.writeResolution)) {
      this.giveUp("the next server does not offer write resolution");
      done();
      return;
    }
    const request: InternalRequest<OpenStreamResponse> = new InternalRequest(openStream, "", {
      onReply: ({ isKnown, outcomes }) => {
        this.#anchorZxid = Math.max(request.replyZxid, NO_ANCHOR);
        if (isKnown) this.#resolve(outcomes, features);
        else this.giveUp("it is not in the next server's write history");
        done();
      },
      onError: (code) => {
        this.giveUp(`the next server refused to resolve it (${errorName(code)})`);
        done();
      },
    });
    request.detail = {
      anchorZxid: this.#pending?.anchorZxid ?? NO_ANCHOR,
      maxReplyBytes: Math.floor(Math.min(this.#options.maxReplyBytes, 0x7fffffff)),
    } satisfies OpenStreamRequest;
    this.#host.queue.sendAhead(request);
  }

  #resolve(outcomes: readonly WriteOutcome[], features: Features): void {
    const loss = this.#pending?.loss;
    if (loss === undefined) return;
    const interrupted = this.#host.queue.interrupted.map((request) => {
      const { xid, settled, isSentOnce, operation } = request;
      return {
        xid,
        settled,
        isSentOnce,
        writes: operation.writes,
        obstacle: this.#obstacleToResend(request, features),
      };
    });
    const actions = planResolution(interrupted, outcomes);
    if (actions === undefined) {
      this.giveUp("the server reported outcomes of writes that were not in flight");
      return;
    }
    const requests = this.#takeInterrupted();
    const lostWrite = requests.find((request, index) => isOrderedWrite(request) && actions[index]?.type === "fail");
    const resends = requests.filter(
      (request, index) => !request.settled && this.#perform(request, actions[index] as Action, loss),
    );
    this.#failWritesBehind(lostWrite, loss);
    this.#host.queue.resend(resends);
  }

  #obstacleToResend(request: Request, features: Features): string | undefined {
    const { feature } = request.operation;
    // An `auth` ACL, for example, would grant access to an identity that was added after the call.
    if (request.credentialsVersion !== this.#host.credentials.version) return "the credentials have changed";
    if (feature !== undefined && !features.has(feature)) return `the next server does not offer ${feature}`;
    // Without a limit, a write that makes the server close the connection would be resent forever.
    if (request.attempts >= this.#options.writeRetries) return `writeRetries is ${this.#options.writeRetries}`;
    return undefined;
  }

  /** Returns true if the request is to be sent again. */
  #perform(request: Request, action: Action, loss: ConnectionLoss): boolean {
    const { counters } = this.#host;
    if (request.operation.writes) counters.resolvedWrites++;
    switch (action.type) {
      case "settle":
        settle(request, action.outcome);
        return false;
      case "fail": {
        const remark = `the write was not applied, and was not resent because ${action.reason}`;
        request.fail(connectionLost(request, loss, { remark }));
        return false;
      }
      case "resend":
        counters.resentWrites++;
        return true;
      case "reread":
        return this.#reread(request, action.nextWriteZxid, loss);
    }
  }

  // --- reads that a logged write has overtaken

  #reread(request: Request, nextWriteZxid: Zxid | undefined, loss: ConnectionLoss): boolean {
    // A sync has no result that a later write could change.
    if (nextWriteZxid !== undefined && request.operation.code !== OpCode.sync) {
      if (!canBeChecked(request)) {
        failOvertaken(request, loss);
        return false;
      }
      if (!this.#overtaken.has(request)) this.#overtaken.set(request, { zxid: nextWriteZxid, loss });
    }
    this.#host.counters.resent++;
    return true;
  }

  /**
   * Fails a resent read if its result may show a write that was called after it, or anything that followed that write.
   * @param body The body of the response, or undefined for an error response.
   */
  checkResentRead(request: Request, body: Reader | undefined): void {
    const overtaken = this.#overtaken.get(request);
    if (overtaken === undefined) return;
    if (body === undefined || !isUnchangedSince(trailingStat(body), overtaken.zxid)) {
      failOvertaken(request, overtaken.loss);
    }
  }
}

function isPendingWrite({ operation, settled }: Request): boolean {
  return operation.writes && !settled && operation.code !== OpCode.closeSession;
}

/** Whether later writes may depend on this pending write. A recipe promises no order for those that it repeats itself. */
function isOrderedWrite(request: Request): boolean {
  return isPendingWrite(request) && !request.isSentOnce;
}

function settle(request: Request, { err, body }: WriteOutcome): void {
  if (err !== ErrorCode.OK) {
    request.fail(() => errorForResponse(request, err));
    return;
  }
  const { decode, decodeOutcome = decode } = request.operation;
  let value: unknown;
  try {
    value = decodeOutcome(new Reader(body ?? new Uint8Array(0)), request);
  } catch (error) {
    request.fail(() => malformedResponse(request, error));
    return;
  }
  request.succeed(value);
}

/** The server changes the nodes below /zookeeper, such as quota statistics, without updating their zxids. */
function canBeChecked({ operation, path }: Request): boolean {
  return READS_WITH_STAT.includes(operation.code) && !path.startsWith("/zookeeper/");
}

/** Returns the Stat at the end of a response to one of {@link READS_WITH_STAT}, without consuming the response. */
function trailingStat(body: Reader): Stat {
  const end = body.offset + body.remaining;
  return readStat(new Reader(body.bytes.subarray(Math.max(body.offset, end - STAT_BYTES), end)));
}

function failOvertaken(request: Request, loss: ConnectionLoss): void {
  const remark = "a later write has been applied, so a new result could be out of order; read again";
  request.fail(connectionLost(request, loss, { remark }));
}
