import type { Member } from "@vivarium/core/protocol";
import type { Clock, Connection, Handshake, Logger, Network } from "@vivarium/core/runtime";
import { Dial, quorumAddresses, withIp } from "./dial.ts";
import { PacketStream, type PacketStreamLimits } from "./packet-stream.ts";

export interface DialLeaderOptions extends PacketStreamLimits {
  network: Network;
  /** Runs before the first packet, for example TLS and SASL. Default: none. */
  handshake?: Handshake;
  clock: Clock;
  logger: Logger;
  leader: Member;
  /** Returns the IP address at which the leader answered on its election port. It is dialled beside the leader's name. */
  knownIp?: () => string | undefined;
  /** The stream's initial read timeout, in milliseconds: initLimit × tickTime. */
  initTimeoutMs: number;
  /** The total time for all attempts: `connectToLearnerMasterLimit` × tickTime. Default `initTimeoutMs`. */
  budgetMs?: number;
  /** The time after which one attempt is given up. Default: the rest of `budgetMs`. */
  attemptTimeoutMs?: number;
  /** While the leader does not respond at all, another connection is opened at this interval. Default: never. */
  redialMs?: number;
  /** The maximum number of connection attempts. Default 5. */
  attempts?: number;
  /** The pause between attempts, in milliseconds. Default 100. */
  pauseMs?: number;
  /** Cancels the attempt in progress and all later ones. */
  signal?: AbortSignal;
}

const DEFAULT_ATTEMPTS = 5;
const DEFAULT_PAUSE_MS = 100;
const CANCELLED = { problem: "the attempt was cancelled" };

/**
 * Connects a learner to the elected leader, dialling all of its addresses in parallel. It retries within `budgetMs`,
 * because the leader may not be listening yet. The caller must set the stream's callbacks immediately.
 * @throws Error if no attempt succeeds
 * @see Learner.connectToLeader
 */
export async function dialLeader(options: DialLeaderOptions): Promise<PacketStream> {
  const { clock, logger, leader, initTimeoutMs, budgetMs = initTimeoutMs } = options;
  const { attempts = DEFAULT_ATTEMPTS, pauseMs = DEFAULT_PAUSE_MS, attemptTimeoutMs = budgetMs } = options;
  const deadlineMs = clock.monotonicMs() + budgetMs;
  for (let attempt = 1; ; attempt++) {
    const result = await dialOnce(options, Math.min(attemptTimeoutMs, deadlineMs - clock.monotonicMs()));
    if (result instanceof PacketStream) return result;
    const { problem } = result;
    if (options.signal?.aborted || attempt >= attempts || deadlineMs - clock.monotonicMs() <= pauseMs) {
      const tries = attempt === 1 ? "one try" : `${attempt} tries`;
      throw new Error(`cannot connect to the leader, server ${leader.id}, in ${tries}: ${problem}`);
    }
    logger.debug("cannot connect to the leader yet; retrying", { serverId: leader.id, attempt, problem });
    await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));
  }
}

function dialOnce(options: DialLeaderOptions, timeoutMs: number): Promise<PacketStream | { problem: string }> {
  const { network, clock, handshake, leader, redialMs, signal } = options;
  if (signal?.aborted) return Promise.resolve(CANCELLED);
  return new Promise((resolve) => {
    const finish = (result: PacketStream | { problem: string }): void => {
      signal?.removeEventListener("abort", cancel);
      resolve(result);
    };
    const cancel = (): void => {
      attempt.cancel();
      finish(CANCELLED);
    };
    const attempt = new Dial({
      ...(handshake && { handshake }),
      ...(redialMs !== undefined && { redial: { clock, intervalMs: redialMs } }),
      network,
      addresses: withIp(quorumAddresses(leader.addresses), options.knownIp?.()),
      timeoutMs,
      zeroCopyReads: true,
      onConnect: (connection) => finish(streamTo(connection, options)),
      onFail: (problem) => finish({ problem }),
    });
    signal?.addEventListener("abort", cancel);
  });
}

function streamTo(connection: Connection, options: DialLeaderOptions): PacketStream {
  const stream = new PacketStream({ ...options, connection });
  stream.name = `server ${options.leader.id} at ${stream.name}`;
  stream.setReadTimeout(options.initTimeoutMs);
  return stream;
}
