import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";

const PATIENCE_MS = 1000;
/** The error code for a name that does not exist. All other errors may be temporary. */
const NO_SUCH_NAME = "ENOTFOUND";

export interface NameLookupOptions {
  /** The resolver. Default: the operating system's. */
  readonly ask?: (host: string) => Promise<LookupAddress[]>;
  /** How long to wait for a query before using the last result. Default 1000. */
  readonly patienceMs?: number;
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
  readonly #ask: (host: string) => Promise<LookupAddress[]>;
  readonly #patienceMs: number;
  readonly #underWay = new Map<string, Promise<LookupAddress[]>>();
  readonly #known = new Map<string, LookupAddress[]>();

  /** Like `net.connect`, the default resolver queries only the address families that this machine has. */
  constructor({
    ask = (host) => lookup(host, { all: true, hints: ADDRCONFIG }),
    patienceMs = PATIENCE_MS,
  }: NameLookupOptions = {}) {
    this.#ask = ask;
    this.#patienceMs = patienceMs;
  }

  /**
   * Returns at least one address.
   *
   * @throws the resolver's error
   */
  async addresses(host: string): Promise<LookupAddress[]> {
    const answer = this.#answer(host);
    const known = this.#known.get(host);
    if (known === undefined) return answer;
    let timer: NodeJS.Timeout | undefined;
    const impatience = new Promise<LookupAddress[]>((resolve) => {
      timer = setTimeout(() => resolve(known), this.#patienceMs);
    });
    try {
      return await Promise.race([answer, impatience]);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === NO_SUCH_NAME) throw error;
      return known;
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Like {@link addresses}, for a name of this machine. It uses the last result even if the name no longer exists,
   * because listening on the address verifies it.
   */
  async ownAddresses(host: string): Promise<LookupAddress[]> {
    const known = this.#known.get(host);
    return this.addresses(host).catch((error: Error) => {
      if (known === undefined) throw error;
      return known;
    });
  }

  #answer(host: string): Promise<LookupAddress[]> {
    const underWay = this.#underWay.get(host);
    if (underWay !== undefined) return underWay;
    const answer = this.#ask(host)
      .then((addresses) => {
        this.#known.set(host, addresses);
        return addresses;
      })
      .finally(() => this.#underWay.delete(host));
    this.#underWay.set(host, answer);
    return answer;
  }
}
