import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";

const DEFAULT_TIMEOUT_MS = 1000;
/** The error code for a name that does not exist. All other errors may be temporary. */
const NO_SUCH_NAME = "ENOTFOUND";

export interface NameLookupOptions {
  /** The resolver. Default: the operating system's. */
  readonly resolver?: (host: string) => Promise<LookupAddress[]>;
  /** How long to wait for a query before using the last result. Default 1000. */
  readonly timeoutMs?: number;
}

/**
 * Resolves host names on every use, because servers can change address. The operating system runs only a few lookups at
 * a time, and some are slow. So that an unknown name or an unreachable DNS server does not delay other lookups:
 *
 *   - only one query per name is in flight, shared by all callers;
 *   - if a query times out or fails temporarily, the last result is used.
 *
 * If DNS reports that a name does not exist, the lookup fails, because its old address may now belong to another host.
 */
export class NameLookup {
  readonly #resolver: (host: string) => Promise<LookupAddress[]>;
  readonly #timeoutMs: number;
  readonly #inFlight = new Map<string, Promise<LookupAddress[]>>();
  readonly #lastResults = new Map<string, LookupAddress[]>();

  /** Like `net.connect`, the default resolver queries only the address families that this machine has. */
  constructor({
    resolver = (host) => lookup(host, { all: true, hints: ADDRCONFIG }),
    timeoutMs = DEFAULT_TIMEOUT_MS,
  }: NameLookupOptions = {}) {
    this.#resolver = resolver;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Returns at least one address.
   *
   * @throws the resolver's error
   */
  async addresses(host: string): Promise<LookupAddress[]> {
    const result = this.#query(host);
    const lastResult = this.#lastResults.get(host);
    if (lastResult === undefined) return result;
    let timer: NodeJS.Timeout | undefined;
    const fallback = new Promise<LookupAddress[]>((resolve) => {
      timer = setTimeout(() => resolve(lastResult), this.#timeoutMs);
    });
    try {
      return await Promise.race([result, fallback]);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === NO_SUCH_NAME) throw error;
      return lastResult;
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Like {@link addresses}, for a name of this machine. It uses the last result even if the name no longer exists. That
   * is safe, because listening fails if the address no longer belongs to this machine.
   */
  async ownAddresses(host: string): Promise<LookupAddress[]> {
    const lastResult = this.#lastResults.get(host);
    return this.addresses(host).catch((error: Error) => {
      if (lastResult === undefined) throw error;
      return lastResult;
    });
  }

  #query(host: string): Promise<LookupAddress[]> {
    const inFlight = this.#inFlight.get(host);
    if (inFlight !== undefined) return inFlight;
    const result = this.#resolver(host)
      .then((addresses) => {
        this.#lastResults.set(host, addresses);
        return addresses;
      })
      .finally(() => this.#inFlight.delete(host));
    this.#inFlight.set(host, result);
    return result;
  }
}
