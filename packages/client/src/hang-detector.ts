import type { HostList, Target } from "./host-list.ts";

/** A four-letter word that the driver sends on a separate connection. */
export interface Probe {
  readonly host: Target;
  readonly word: "isro" | "srvr";
  readonly timeoutMs: number;
  /** Whether to probe every address of a name. By default the driver probes one, and not the current one. */
  readonly toAllAddresses?: boolean;
  /**
   * Called when the probe of one address has ended, but not after the session's connection was closed.
   * @param response Empty if the connection was closed or refused. Undefined if the server was silent or unreachable.
   */
  onResult(response: string | undefined, target: Target, nowMs: number): void;
}

const NEVER = Number.POSITIVE_INFINITY;
/** How long the client waits for a response before it sends the first probe. */
export const SILENCE_MS = 1500;
/** A running server responds to a probe within this time. A timer that is later than this shows a client pause. */
export const PROMPT_MS = 500;
/** The interval between probes of other servers. It doubles with each probe that gets no response. */
const ROUND_MS = 1000;
/**
 * The number of consecutive rounds in which another server must respond. The servers finish a long transaction at
 * different times, and with three rounds the client's own server may finish 2.5 s after the others.
 */
const ROUNDS_TO_LEAVE = 3;
/** Matches the response to `srvr` of a server that can resume a session. */
export const SERVING = /^Mode: (leader|follower|observer|standalone)$/m;

/** The probes of other servers since the client's own server fell silent. */
interface Rounds {
  /** The index of the next server to probe, for `HostList.alternative`. */
  nextIndex: number;
  /** The number of consecutive rounds with a response. */
  responses: number;
  /** The number of consecutive rounds without one, including the current round until its response arrives. */
  misses: number;
  /** The server that responded in the latest round, if it is serving. */
  serving: Target | undefined;
}

/**
 * Detects that the client's server hangs while another server is running, long before 2/3 of the session timeout.
 *
 *   0 s      a request or ping is sent, and nothing is received from then on
 *   1.5 s    the client probes its own server, and keeps that probe open
 *   2, 3, 4  it probes another server
 *   5 s      it leaves, if all three got a response and the last came from a server that is serving
 *
 * Any reaction of its own server restarts the wait, because a server that throttles a client or waits for its disk still
 * handles new connections. That probe is `isro`, which Apache ZooKeeper by default refuses without a log message. The
 * others get `srvr`, the only word that is always enabled.
 *
 * @see docs/operations/failure-detection.md
 */
export class HangDetector {
  readonly #hosts: HostList;
  readonly #send: (probe: Probe) => void;
  #tickAtMs = NEVER;
  #rounds: Rounds | undefined;
  #isProbingOwnServer = false;

  constructor(hosts: HostList, send: (probe: Probe) => void) {
    this.#hosts = hosts;
    this.#send = send;
  }

  /** When `tick` must next be called. */
  get tickAtMs(): number {
    return this.#tickAtMs;
  }

  /** Starts monitoring a new connection. */
  opened(): void {
    this.#isProbingOwnServer = false;
    this.#rounds = undefined;
    this.#tickAtMs = NEVER;
  }

  recordSend(nowMs: number): void {
    if (this.#tickAtMs === NEVER) this.restart(true, nowMs);
  }

  /** Restarts the wait, for example because the server has sent something. */
  restart(expectsResponse: boolean, nowMs: number): void {
    this.#rounds = undefined;
    this.#tickAtMs = expectsResponse && this.#hosts.hasAlternative ? nowMs + SILENCE_MS : NEVER;
  }

  /** Sends the probes that are due. Returns the server to move to if the client's own server hangs. */
  tick(sessionTimeoutMs: number, nowMs: number): Target | undefined {
    if (nowMs < this.#tickAtMs) return undefined;
    if (nowMs > this.#tickAtMs + PROMPT_MS) {
      // This process was paused, so responses may be waiting in its sockets.
      this.restart(true, nowMs);
      return undefined;
    }
    const rounds = this.#rounds;
    if (rounds?.serving !== undefined && rounds.responses >= ROUNDS_TO_LEAVE) return rounds.serving;
    this.#probeOwnServer(sessionTimeoutMs);
    if (rounds === undefined) {
      this.#rounds = { nextIndex: 0, responses: 0, misses: 0, serving: undefined };
      this.#tickAtMs = nowMs + PROMPT_MS;
    } else {
      this.#probeOtherServer(rounds, nowMs);
    }
    return undefined;
  }

  #probeOwnServer(timeoutMs: number): void {
    const host = this.#hosts.current;
    if (this.#isProbingOwnServer || host === undefined) return;
    this.#isProbingOwnServer = true;
    const onResult: Probe["onResult"] = (response, _, nowMs) => {
      this.#isProbingOwnServer = false;
      if (response !== undefined && this.#rounds !== undefined) this.restart(true, nowMs);
    };
    this.#send({ host, word: "isro", timeoutMs, onResult });
  }

  #probeOtherServer(rounds: Rounds, sentMs: number): void {
    const host = rounds.serving ?? this.#hosts.alternative(rounds.nextIndex++);
    if (rounds.misses > 0) rounds.responses = 0;
    rounds.serving = undefined;
    this.#tickAtMs = sentMs + ROUND_MS * 2 ** rounds.misses++;
    const onResult: Probe["onResult"] = (response, target, nowMs) => {
      if (!response || nowMs > sentMs + PROMPT_MS || rounds !== this.#rounds) return;
      rounds.responses++;
      rounds.misses = 0;
      if (SERVING.test(response)) rounds.serving = target;
      this.#tickAtMs = sentMs + ROUND_MS;
    };
    if (host !== undefined) this.#send({ host, word: "srvr", timeoutMs: PROMPT_MS, onResult });
  }
}
