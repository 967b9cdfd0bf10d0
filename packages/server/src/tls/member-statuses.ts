import type { X509Certificate } from "node:crypto";
import { errorMessage } from "@vivarium/core/base";
import { type Clock, type Logger, LogThrottle, type Timer } from "@vivarium/core/runtime";
import { isValidAt } from "./certificate-checks.ts";
import type { OcspStatus } from "./ocsp.ts";

/** A status is refreshed at this interval, or after half of its remaining lifetime if that is sooner. */
const REFRESH_INTERVAL_MS = 60_000;
const MIN_REFRESH_INTERVAL_MS = 1000;
/** Above this number of certificates, the one that has not been presented for the longest time is forgotten. */
const MAX_ENTRIES = 1000;

interface Entry {
  readonly certificate: X509Certificate;
  readonly fetch: () => Promise<OcspStatus>;
  status?: OcspStatus | undefined;
  request?: Promise<OcspStatus> | undefined;
  timer?: Timer;
}

/**
 * The OCSP statuses of other members' certificates, refreshed in the background. Members open new connections to each other
 * only when one has failed, so an ordinary cache would be empty just when an election needs it.
 *
 * While the responder is unavailable, a status is used until its nextUpdate. That gives an attacker nothing: one who can block
 * the responder can also replay its last response until then.
 */
export class MemberStatuses {
  readonly #clock: Clock;
  readonly #log: LogThrottle;
  /** The least recently used entry is first. */
  readonly #entries = new Map<string, Entry>();
  #isClosed = false;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = options.clock;
    this.#log = new LogThrottle(options);
  }

  /** Returns the known status. Waits for `fetch` only if there is none, or if it has expired. */
  async isRevoked(name: string, certificate: X509Certificate, fetch: Entry["fetch"]): Promise<boolean> {
    const entry = this.#entries.get(name) ?? { certificate, fetch };
    this.#entries.delete(name);
    this.#entries.set(name, entry);
    const [oldest] = this.#entries.keys();
    if (oldest !== undefined && this.#entries.size > MAX_ENTRIES) this.#forget(oldest);
    const { status } = entry;
    if (status !== undefined && status.untilMs > this.#clock.wallMs()) return status.isRevoked;
    return (await this.#refresh(name, entry)).isRevoked;
  }

  close(): void {
    this.#isClosed = true;
    for (const name of this.#entries.keys()) this.#forget(name);
  }

  #forget(name: string): void {
    this.#entries.get(name)?.timer?.cancel();
    this.#entries.delete(name);
  }

  #refresh(name: string, entry: Entry): Promise<OcspStatus> {
    entry.timer?.cancel();
    entry.request ??= entry
      .fetch()
      .then(
        (status) => (entry.status = status),
        (error: Error) => {
          // This error is an answer and not an outage. Its class is not imported, because ocsp.ts is loaded lazily.
          if ("isUnknownCertificate" in error) entry.status = undefined;
          throw error;
        },
      )
      .finally(() => {
        entry.request = undefined;
        if (!this.#isClosed && this.#entries.get(name) === entry) this.#schedule(name, entry);
      });
    return entry.request;
  }

  #schedule(name: string, entry: Entry): void {
    const nowMs = this.#clock.wallMs();
    if (!isValidAt(entry.certificate, nowMs)) return this.#forget(name);
    const leftMs = (entry.status?.untilMs ?? 0) - nowMs;
    const delayMs = leftMs > 0 ? Math.max(leftMs / 2, MIN_REFRESH_INTERVAL_MS) : REFRESH_INTERVAL_MS;
    const refresh = () =>
      this.#refresh(name, entry).catch((error) =>
        this.#log.warn("cannot refresh the OCSP status of a member, which is rejected once its last status expires", {
          subject: entry.certificate.subject,
          problem: errorMessage(error),
        }),
      );
    entry.timer = this.#clock.setTimer(Math.min(delayMs, REFRESH_INTERVAL_MS), refresh, { background: true });
  }
}
