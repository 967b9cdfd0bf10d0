import type { HandshakeState } from "./network.ts";

/** Divides the age of a handshake into the time that it has waited for the peer, and for this server. */
export class HandshakeProgress {
  #state: HandshakeState = "unanswered";
  #isAnswered = false;
  #startMs: number;
  #changedMs: number;
  /** The time spent in the server's queues before `#changedMs`. */
  #queuedMs = 0;

  constructor(nowMs: number) {
    this.#startMs = nowMs;
    this.#changedMs = nowMs;
  }

  /** Forgets the time so far, which the handshake has spent without a slot. */
  restart(nowMs: number): void {
    this.#startMs = nowMs;
    this.#changedMs = nowMs;
    this.#queuedMs = 0;
  }

  update(state: HandshakeState, nowMs: number): void {
    this.#queuedMs = this.queuedMs(nowMs);
    this.#changedMs = nowMs;
    this.#state = state;
    this.#isAnswered ||= state === "answered";
  }

  queuedMs(nowMs: number): number {
    return this.#queuedMs + (this.#state === "queued" ? nowMs - this.#changedMs : 0);
  }

  /** Whether the peer has taken longer than the limit for the handshake's stage. */
  isSlow(nowMs: number, limits: { readonly unansweredMs: number; readonly answeredMs: number }): boolean {
    const peerMs = nowMs - this.#startMs - this.queuedMs(nowMs);
    // The queued input of an answered handshake usually completes it.
    return this.#isAnswered ? this.#state !== "queued" && peerMs >= limits.answeredMs : peerMs >= limits.unansweredMs;
  }
}
