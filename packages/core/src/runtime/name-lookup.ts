import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { isIP, type LookupFunction } from "node:net";
import type { ConnectOptions } from "./network.ts";

const DEFAULT_TIMEOUT_MS = 1000;
/** The error code for a name that does not exist. All other errors may be temporary. */
const NO_SUCH_NAME = "ENOTFOUND";
/** Above this number of names, the result that was confirmed longest ago is forgotten. */
const MAX_RESULTS = 1000;

export interface NameLookupOptions<Address> {
  readonly resolver: (host: string) => Promise<Address[]>;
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
 * If DNS reports that a name does not exist, {@link addresses} fails, because the old address may now belong to another host.
 */
export class NameLookup<Address> {
  readonly #resolver: (host: string) => Promise<Address[]>;
  readonly #timeoutMs: number;
  readonly #inFlight = new Map<string, Query<Address>>();
  readonly #lastResults = new Map<string, { readonly addresses: Address[]; exists: boolean }>();

  constructor({ resolver, timeoutMs = DEFAULT_TIMEOUT_MS }: NameLookupOptions<Address>) {
    this.#resolver = resolver;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Returns at least one address.
   *
   * @throws the resolver's error
   */
  async addresses(host: string): Promise<Address[]> {
    const last = this.#lastResults.get(host);
    if (!last?.exists) return this.#query(host).result;
    return this.#resultOr(host, last.addresses).catch((error: NodeJS.ErrnoException) => {
      if (error.code === NO_SUCH_NAME) throw error;
      return last.addresses;
    });
  }

  /**
   * Like {@link addresses}, but uses the last result even if the name no longer exists. `isDenied` is then true.
   *
   * @throws the resolver's error, if the name has never resolved
   */
  async lastKnown(host: string): Promise<{ addresses: Address[]; isDenied: boolean }> {
    const last = this.#lastResults.get(host);
    if (last === undefined) return { addresses: await this.#query(host).result, isDenied: false };
    const addresses = await this.#resultOr(host, last.addresses).catch(() => last.addresses);
    return { addresses, isDenied: !(this.#lastResults.get(host) ?? last).exists };
  }

  /** Forgets the last result of a name that no longer exists, if one of its addresses has proved to be wrong. */
  forgetDenied(host: string, isWrong: (address: Address) => boolean): void {
    const last = this.#lastResults.get(host);
    if (last?.exists === false && last.addresses.some(isWrong)) this.#lastResults.delete(host);
  }

  /** The timeout starts with the query, so the later steps of one handshake do not each wait for it again. */
  #resultOr(host: string, fallback: Address[]): Promise<Address[]> {
    const { result, timeout } = this.#query(host);
    return Promise.race([result, timeout.then(() => fallback)]);
  }

  #query(host: string): Query<Address> {
    const inFlight = this.#inFlight.get(host);
    if (inFlight !== undefined) return inFlight;
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, this.#timeoutMs);
    });
    const result = this.#resolver(host)
      .then(
        (addresses) => this.#remember(host, addresses),
        (error: NodeJS.ErrnoException) => {
          const last = this.#lastResults.get(host);
          if (last !== undefined && error.code === NO_SUCH_NAME) last.exists = false;
          throw error;
        },
      )
      .finally(() => {
        clearTimeout(timer);
        this.#inFlight.delete(host);
      });
    this.#inFlight.set(host, { result, timeout });
    return { result, timeout };
  }

  #remember(host: string, addresses: Address[]): Address[] {
    this.#lastResults.delete(host);
    this.#lastResults.set(host, { addresses, exists: true });
    const [oldest] = this.#lastResults.keys();
    if (oldest !== undefined && this.#lastResults.size > MAX_RESULTS) this.#lastResults.delete(oldest);
    return addresses;
  }
}

interface Query<Address> {
  readonly result: Promise<Address[]>;
  readonly timeout: Promise<void>;
}

/**
 * The process-wide DNS resolver. There is only one, because all lookups compete for the same thread pool. Like
 * `net.connect`, it queries only the address families that this machine has.
 */
export const nameLookup = new NameLookup<LookupAddress>({
  resolver: (host) => lookup(host, { all: true, hints: ADDRCONFIG }),
});

/** Returns the IP addresses of a name, in the resolver's order. */
export async function addressesOf(host: string): Promise<string[]> {
  return (await nameLookup.addresses(host)).map(({ address }) => address);
}

/** The `lookup` option of `net.connect` that uses the process-wide resolver. */
export const sharedLookup: LookupFunction = lookupOption((host) => nameLookup.addresses(host));

/** Like {@link sharedLookup}, but it answers with the target's addresses if they are already known. */
export function lookupFor({ host, addresses }: ConnectOptions): LookupFunction {
  if (addresses === undefined) return sharedLookup;
  const known = addresses.map((address) => ({ address, family: isIP(address) }));
  return lookupOption(async (name) => (name === host ? known : nameLookup.addresses(name)));
}

/** Like {@link sharedLookup}, but if the name no longer exists, it calls `onDenied` and answers with the last addresses. */
export function lastKnownLookup(onDenied: () => void): LookupFunction {
  return lookupOption(async (host) => {
    const { addresses, isDenied } = await nameLookup.lastKnown(host);
    if (isDenied) onDenied();
    return addresses;
  });
}

/** Adapts a resolver to `net.connect`, which requests either all addresses, to try in turn, or only the first. */
function lookupOption(resolve: (host: string) => Promise<LookupAddress[]>): LookupFunction {
  return (host, { all = false }, callback) => {
    resolve(host).then(
      (addresses) => {
        const [first] = addresses;
        if (all) callback(null, addresses);
        else callback(null, first?.address ?? "", first?.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, ""),
    );
  };
}
