import { errorMessage } from "@vivarium/core/base";
import type { Clock, LogThrottle, Timer } from "@vivarium/core/runtime";
import { type SaslClient, SaslError, type ServiceTicket } from "@vivarium/core/sasl";

export interface PeerTicketsOptions {
  readonly clock: Clock;
  readonly log: Pick<LogThrottle, "warn">;
  /** Returns the service principals of the other members. Called repeatedly, because the membership can change. */
  services(): readonly string[];
  /** Requests a ticket from the KDC. */
  fetch(service: string): Promise<ServiceTicket>;
}

const CHECK_INTERVAL_MS = 1000;
/** The longest pause after a failed request. */
const RETRY_MS = 30_000;
/** The shortest pause before a ticket is requested again because a login with it has failed. */
const REPLACE_AFTER_MS = 5000;
/** A ticket is not used this close to its end, because the library would ask the KDC for another during the login. */
const EXPIRY_MARGIN_MS = 2000;
/** Limits the requests that logins can queue while the KDC does not respond. */
const MAX_REQUESTS = 256;

interface Entry {
  ticket: ServiceTicket | null;
  /** All three are wall-clock times, like those of Kerberos. */
  lastRequestMs: number;
  usableUntilMs: number;
  renewAtMs: number;
  request: Promise<ServiceTicket> | null;
}

/**
 * Holds a Kerberos ticket for each other member, so that an election does not wait for the KDC. A ticket is fetched as soon as
 * the member is known, and replaced in the background after half of its lifetime. Logins use it until its successor has arrived.
 *
 * Only one request is in flight. Each blocks a thread of libuv's pool, which has four and also writes the transaction log.
 */
export class PeerTickets {
  readonly #options: PeerTicketsOptions;
  readonly #entries = new Map<string, Entry>();
  #lastRequest: Promise<unknown> = Promise.resolve();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: PeerTicketsOptions) {
    this.#options = options;
    this.#renew();
  }

  /** Creates a client for a service. It waits for the KDC only if there is no valid ticket. */
  client(service: string): SaslClient {
    const entry = this.#entries.get(service);
    const ticket = entry && this.#options.clock.wallMs() < entry.usableUntilMs ? entry.ticket : null;
    return new TicketClient(ticket, { request: () => this.#request(service), onFail: () => this.#renewSoon(service) });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const { ticket } of this.#entries.values()) ticket?.release();
    this.#entries.clear();
  }

  /** A member rejects a valid ticket once its key has been replaced, and does not say why. */
  #renewSoon(service: string): void {
    const entry = this.#entries.get(service);
    if (entry !== undefined) entry.renewAtMs = Math.min(entry.renewAtMs, entry.lastRequestMs + REPLACE_AFTER_MS);
  }

  #renew(): void {
    const { clock, log } = this.#options;
    const services = new Set(this.#options.services());
    for (const [service, { ticket, request }] of this.#entries) {
      if (services.has(service) || request !== null) continue;
      ticket?.release();
      this.#entries.delete(service);
    }
    for (const service of services) {
      const entry = this.#entries.get(service);
      if (entry !== undefined && (entry.request !== null || clock.wallMs() < entry.renewAtMs)) continue;
      this.#request(service).catch((error) => {
        if (this.#isClosed) return;
        const fields = { service, problem: errorMessage(error) };
        log.warn(
          "cannot get a Kerberos ticket for a member; the previous one, if any, is used until it expires",
          fields,
        );
      });
    }
    this.#timer = clock.setTimer(CHECK_INTERVAL_MS, () => this.#renew(), { background: true });
  }

  async #request(service: string): Promise<ServiceTicket> {
    let entry = this.#entries.get(service);
    if (entry === undefined) {
      if (this.#entries.size >= MAX_REQUESTS) throw new SaslError("too many logins are waiting for the KDC");
      entry = { ticket: null, lastRequestMs: 0, usableUntilMs: 0, renewAtMs: 0, request: null };
      this.#entries.set(service, entry);
    }
    if (entry.request === null) {
      entry.request = this.#fetchAfter(this.#lastRequest, service, entry);
      // The callers of this method report the error.
      this.#lastRequest = entry.request.catch(() => {});
    }
    return entry.request;
  }

  async #fetchAfter(previous: Promise<unknown>, service: string, entry: Entry): Promise<ServiceTicket> {
    const { clock, fetch } = this.#options;
    await previous;
    try {
      const ticket = this.#isClosed ? null : await fetch(service);
      if (ticket === null || this.#isClosed) {
        ticket?.release();
        throw new SaslError("the server is shutting down");
      }
      entry.ticket?.release();
      entry.ticket = ticket;
      entry.usableUntilMs = clock.wallMs() + ticket.lifetimeMs - EXPIRY_MARGIN_MS;
      entry.renewAtMs = clock.wallMs() + ticket.lifetimeMs / 2;
      return ticket;
    } catch (error) {
      const leftMs = entry.usableUntilMs - clock.wallMs();
      entry.renewAtMs = clock.wallMs() + (leftMs > 0 ? Math.min(leftMs / 2, RETRY_MS) : RETRY_MS);
      throw error;
    } finally {
      entry.request = null;
      entry.lastRequestMs = clock.wallMs();
    }
  }
}

interface TicketClientOptions {
  request(): Promise<ServiceTicket>;
  /** Called if a login that had a ticket ends before it is complete. */
  onFail(): void;
}

/** A client that requests a ticket first if it is given none. */
class TicketClient implements SaslClient {
  readonly mechanism = "GSSAPI";
  readonly #options: TicketClientOptions;
  #client: SaslClient | undefined;
  #isDisposed = false;

  constructor(ticket: ServiceTicket | null, options: TicketClientOptions) {
    this.#options = options;
    this.#client = ticket?.client();
  }

  get isComplete(): boolean {
    return this.#client?.isComplete ?? false;
  }

  async respond(token: Uint8Array): Promise<Uint8Array | null> {
    if (this.#client === undefined) {
      const ticket = await this.#options.request();
      if (this.#isDisposed) throw new SaslError("the connection closed before the KDC responded");
      this.#client = ticket.client();
    }
    return this.#client.respond(token);
  }

  dispose(): void {
    this.#isDisposed = true;
    if (this.#client?.isComplete === false) this.#options.onFail();
    this.#client?.dispose?.();
  }
}
