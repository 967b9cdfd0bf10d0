import { PROMPT_MS, type Probe, SERVING, SILENCE_MS } from "./hang-detector.ts";
import type { HostList, Target } from "./host-list.ts";

const NEVER = Number.POSITIVE_INFINITY;

/**
 * Detects that a connection attempt has reached a hung server, long before `hostTimeoutMs`.
 *
 *   0 s      the attempt starts, and gets no response
 *   1.5 s    the client probes another server, and if that one is serving, the server of the attempt
 *   2 s      it abandons the attempt if the second probe got no reaction
 *
 * While the other servers are down or electing a leader, the first probe is repeated at doubling intervals.
 *
 * Two rules protect overloaded servers in a reconnection storm. If the other server is also slow, the attempt sends no
 * further probes. And the client abandons only one attempt until it is connected again.
 *
 * @see docs/operations/failure-detection.md
 */
export class AttemptMonitor {
  readonly #hosts: HostList;
  readonly #send: (probe: Probe) => void;
  readonly #onHang: (serving: Target, nowMs: number) => void;
  #tickAtMs = NEVER;
  #probeCount = 0;
  #isWaiting = false;
  #hasAbandoned = false;

  /** `onHang` must end the attempt. It receives the server to try next. */
  constructor(hosts: HostList, send: (probe: Probe) => void, onHang: (serving: Target, nowMs: number) => void) {
    this.#hosts = hosts;
    this.#send = send;
    this.#onHang = onHang;
  }

  /** When `tick` must next be called. */
  get tickAtMs(): number {
    return this.#tickAtMs;
  }

  /** Starts monitoring a new attempt. */
  start(nowMs: number): void {
    this.#isWaiting = true;
    this.#probeCount = 0;
    this.#tickAtMs = this.#hasAbandoned ? NEVER : nowMs + SILENCE_MS;
  }

  /** Records that the server has granted a session. Probes in flight then have no effect. */
  granted(): void {
    this.#isWaiting = false;
    this.#hasAbandoned = false;
  }

  /** Probes another server if that is due. */
  tick(nowMs: number): void {
    if (nowMs < this.#tickAtMs) return;
    this.#tickAtMs = NEVER;
    const retryAtMs = nowMs + PROMPT_MS * 2 ** this.#probeCount;
    this.#probe(this.#hosts.alternative(this.#probeCount++), "srvr", (response, target) => {
      if (response === undefined) return;
      if (SERVING.test(response)) this.#probeOwnServer(target);
      else this.#tickAtMs = retryAtMs;
    });
  }

  #probeOwnServer(serving: Target): void {
    this.#probe(this.#hosts.current, "isro", (response, _, nowMs) => {
      if (response !== undefined) return;
      this.#hasAbandoned = true;
      this.#onHang(serving, nowMs);
    });
  }

  #probe(host: Target | undefined, word: Probe["word"], onResult: Probe["onResult"]): void {
    if (host === undefined) return;
    const ifWaiting: Probe["onResult"] = (...result) => {
      if (this.#isWaiting) onResult(...result);
    };
    this.#send({ host, word, timeoutMs: PROMPT_MS, onResult: ifWaiting });
  }
}
