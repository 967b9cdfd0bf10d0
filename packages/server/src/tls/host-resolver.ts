import { lookup, lookupService, reverse } from "node:dns/promises";
import { NameLookup, nameLookup } from "@vivarium/core/runtime";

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

  namesOf: (address) => reverseNames(address).catch(() => []),
};

/** The timeout is short because a forward lookup follows, at both ends of a connection. */
const reverseLookup = new NameLookup({ resolver: reverseNames, timeoutMs: 250 });

/**
 * Like `systemResolver`, but uses the last answer while DNS is unavailable, so that an election does not wait for DNS. It
 * shares the answers with the code that dials other members.
 */
export const memberResolver: HostResolver = {
  async addressesOf(name) {
    const known = await nameLookup.lastKnown(name).catch(() => null);
    // The last address of a denied name may belong to another host by now.
    return known === null || known.isDenied ? [] : known.addresses.map(({ address }) => address);
  },

  namesOf: (address) => reverseLookup.addresses(address).catch(() => []),
};

/**
 * Combines two lookups, because each misses some names. `lookupService` returns only the canonical name. `reverse`
 * returns every PTR record, but omits the canonical name of a line in /etc/hosts that has aliases.
 *
 * @throws the error of `lookupService` if neither finds a name
 */
async function reverseNames(address: string): Promise<string[]> {
  const canonical = lookupService(address, 0).then(({ hostname }) => [hostname]);
  const results = await Promise.allSettled([canonical, reverse(address)]);
  const names = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  return names.length > 0 ? names : canonical;
}
