import { lookup, lookupService, reverse } from "node:dns/promises";

/** The DNS lookups of host name verification. A lookup that fails returns an empty list. */
export interface HostResolver {
  addressesOf(name: string): Promise<readonly string[]>;
  /** The reverse DNS names of an address. They are unconfirmed claims of the address's owner. */
  namesOf(address: string): Promise<readonly string[]>;
}

/** Resolves names with the operating system's resolver. */
export const systemResolver: HostResolver = {
  async addressesOf(name) {
    const results = await lookup(name, { all: true }).catch(() => []);
    return results.map(({ address }) => address);
  },

  /**
   * Combines two lookups, because each misses some names. `lookupService` returns only the canonical name. `reverse`
   * returns every PTR record, but omits the canonical name of a line in /etc/hosts that has aliases.
   */
  async namesOf(address) {
    const results = await Promise.allSettled([
      lookupService(address, 0).then(({ hostname }) => [hostname]),
      reverse(address),
    ]);
    return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  },
};
