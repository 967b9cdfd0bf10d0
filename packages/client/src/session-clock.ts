/**
 * What a client knows about its session's time, by its own monotonic clock.
 *
 * The servers count the timeout from when they last heard of the session. The client cannot know that moment, but an
 * answer proves that it came after the request was sent: so the session is safe until the send time of the last
 * answered packet plus the timeout. Fractions of the timeout, as in ZooKeeper's own client: a ping after a third
 * without sending, another server after two thirds without receiving, and the session counts as expired after four
 * thirds, when any server would have expired it.
 */
import { type DetectorChoice, Vigil } from "@vivarium/core/failure-detector";

/** Bounds of the waits between attempts to save a session. Apache's client waits for up to a second, too. */
const LONGEST_WAIT_MS = 1000;
const SHORTEST_WAIT_MS = 100;
/** What a good server may need for TCP, TLS and a session. */
const LEAST_PATIENCE_MS = 1000;
/** Enough for the event loop to read its sockets once. */
const SECOND_LOOK_MS = 5;

export class SessionClock {
  readonly #giveUpAfterMs: number | undefined;
  readonly #detector: DetectorChoice | undefined;
  /** Over the present server: what was learnt of another one says nothing of it. */
  #vigil: Vigil | undefined;
  #secondLookMs = Number.NEGATIVE_INFINITY;
  #timeoutMs = 0;
  #acknowledgedMs = 0;
  #sentMs = 0;
  #heardMs = 0;

  /** `giveUpAfterMs`: when the client gives a session up by itself, instead of after four thirds of its timeout. */
  constructor(giveUpAfterMs?: number, detector?: DetectorChoice) {
    this.#detector = detector;
    this.#giveUpAfterMs = giveUpAfterMs;
  }

  get timeoutMs(): number {
    return this.#timeoutMs;
  }

  /** A session was granted; `sentMs` is when the connect request left. */
  granted(timeoutMs: number, sentMs: number, nowMs: number): void {
    this.#timeoutMs = timeoutMs;
    this.#vigil = this.#detector && new Vigil(this.#detector, timeoutMs / 3);
    this.#acknowledgedMs = sentMs;
    this.#sentMs = nowMs;
    this.#heardMs = nowMs;
  }

  sent(nowMs: number): void {
    this.#vigil?.asked(nowMs);
    this.#sentMs = nowMs;
  }

  heard(nowMs: number): void {
    this.#vigil?.answered(nowMs);
    this.#heardMs = nowMs;
  }

  /** What was heard is not all that the server owes. */
  stillWaiting(nowMs: number): void {
    this.#vigil?.asked(nowMs);
  }

  /** The answer to a packet came that was sent at `sentMs`. */
  acknowledged(sentMs: number): void {
    if (sentMs > this.#acknowledgedMs) this.#acknowledgedMs = sentMs;
  }

  /** Until then no server can have expired the session. */
  get safeUntilMs(): number {
    return this.#acknowledgedMs + this.#timeoutMs;
  }

  /** From then on the client gives the session up by itself; never while it must be alive. */
  get givenUpAtMs(): number {
    return this.#acknowledgedMs + Math.max(this.#timeoutMs, this.#giveUpAfterMs ?? (this.#timeoutMs * 4) / 3);
  }

  /**
   * The longest good wait between two rounds of attempts: a part of what is left of the session, so that the last of them
   * comes shortly before its end. After it the session lives only if all servers were away; then they give each session
   * its whole timeout again when they are back.
   */
  longestWaitMs(nowMs: number): number {
    if (this.#timeoutMs === 0) return LONGEST_WAIT_MS;
    const leftMs = this.safeUntilMs - nowMs;
    const partMs = leftMs > 0 ? Math.max(leftMs / 4, SHORTEST_WAIT_MS) : this.#timeoutMs / 8;
    return Math.min(LONGEST_WAIT_MS, partMs);
  }

  /** Patience with one of `hosts` servers that are still to be tried: each of them gets its part of what is left. */
  patienceMs(nowMs: number, hosts: number): number {
    const leftMs = this.safeUntilMs - nowMs;
    return leftMs > 0 ? Math.max(LEAST_PATIENCE_MS, leftMs / hosts) : Number.POSITIVE_INFINITY;
  }

  get pingAtMs(): number {
    return this.#sentMs + this.#timeoutMs / 3;
  }

  /** When to ask for `silence`. */
  get silentAtMs(): number {
    const latestMs = this.#heardMs + this.#longestSilenceMs;
    if (this.#vigil === undefined) return latestMs;
    return Math.min(latestMs, Math.max(this.#vigil.deadlineMs, this.#secondLookMs));
  }

  get #longestSilenceMs(): number {
    return (this.#timeoutMs * 2) / 3;
  }

  /** Why the server is to be left now, if it is. */
  silence(nowMs: number): string | undefined {
    if (nowMs < this.silentAtMs) return undefined;
    if (this.#vigil === undefined || nowMs >= this.#heardMs + this.#longestSilenceMs) {
      return `nothing heard from the server for ${Math.round(this.#longestSilenceMs)} ms`;
    }
    if (this.#secondLookMs > this.#vigil.deadlineMs) return "the server is silent, and failureDetector suspects it";
    // A program that was busy gets its timers before its sockets, where the answer may lie.
    this.#secondLookMs = nowMs + SECOND_LOOK_MS;
    return undefined;
  }

  /** A wake-up this late means that the process was stopped, not that the server was silent. */
  get stallMs(): number {
    return this.#timeoutMs / 6;
  }
}
