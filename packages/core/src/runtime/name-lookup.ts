/**
 * Host names become addresses, each time anew, because servers move. The operating system answers only a few questions at a time,
 * and not all of them soon. So a name that nobody knows, or a name server that is gone, must not keep others waiting:
 *
 *   - about each name one question is under way at a time, however many ask;
 *   - when there is no answer in time, or none at all for now, the last one still holds.
 *
 * A name that is said not to exist is unknown, whatever it was: its address may be somebody else's now.
 */
import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";

const PATIENCE_MS = 1000;
/** The answer that there is no such name; anything else may be otherwise in a moment. */
const NO_SUCH_NAME = "ENOTFOUND";

export interface NameLookupOptions {
  /** Default: the operating system. */
  readonly ask?: (host: string) => Promise<LookupAddress[]>;
  /** For an answer, before the last one is taken. Default 1000. */
  readonly patienceMs?: number;
}

export class NameLookup {
  readonly #ask: (host: string) => Promise<LookupAddress[]>;
  readonly #patienceMs: number;
  readonly #underWay = new Map<string, Promise<LookupAddress[]>>();
  readonly #known = new Map<string, LookupAddress[]>();

  /** By default only families of which this machine has an address are asked for, as `net.connect` does. */
  constructor({
    ask = (host) => lookup(host, { all: true, hints: ADDRCONFIG }),
    patienceMs = PATIENCE_MS,
  }: NameLookupOptions = {}) {
    this.#ask = ask;
    this.#patienceMs = patienceMs;
  }

  /** At least one address. @throws the operating system's error */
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

  /** The same for a name of this machine, whose address is tried out by listening there: it holds until there is another. */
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
