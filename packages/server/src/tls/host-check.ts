/**
 * Host name verification: whether a trusted certificate belongs to a given host.
 *
 * The owner of an address controls its PTR record, so a reverse DNS name counts only if a forward lookup of that name
 * returns the address again (CVE-2026-24281).
 */
import type { X509Certificate } from "node:crypto";
import { isIP, SocketAddress } from "node:net";
import { certificateNames } from "./certificate-names.ts";
import type { HostResolver } from "./host-resolver.ts";

/** The tags of subject alternative names in X.509. */
const DNS_NAME = 2;
const IP_ADDRESS = 7;
/** Limits the forward lookups that one address or certificate can cause. */
const MAX_NAMES = 16;

/** Compares one certificate with host names and addresses. Its methods never reject: a failed lookup is no match. */
export class HostCheck {
  readonly #certificate: X509Certificate;
  readonly #resolver: HostResolver;
  readonly #allowsReverseLookup: boolean;

  constructor(certificate: X509Certificate, options: { resolver: HostResolver; allowReverseDnsLookup: boolean }) {
    this.#certificate = certificate;
    this.#resolver = options.resolver;
    this.#allowsReverseLookup = options.allowReverseDnsLookup;
  }

  /** The hosts that the certificate is for, as text for error messages. */
  get description(): string {
    const names = this.#alternativeNames(DNS_NAME, IP_ADDRESS);
    const { subject } = certificateNames(this.#certificate.raw);
    return names.length === 0 ? `${subject}, without host names` : `${subject}, for ${names.join(", ")}`;
  }

  /** Whether the certificate lists this name or address. Makes no lookup. */
  lists(host: string): boolean {
    const certificate = this.#certificate;
    if (isIP(host) === 0) {
      // OpenSSL reads a leading dot as "any subdomain", and throws on a NUL.
      return /^\w[\w.-]*$/.test(host) && certificate.checkHost(host.replace(/\.$/, "")) !== undefined;
    }
    const address = canonical(host);
    if (certificate.checkIP(address) !== undefined) return true;
    // If there are no alternative names, Apache falls back to the common name, even for an IP address.
    const hasNoNames = this.#alternativeNames(DNS_NAME, IP_ADDRESS).length === 0;
    return hasNoNames && certificate.checkHost(address, { wildcards: false }) !== undefined;
  }

  /** Whether the certificate lists the address, or a forward-confirmed reverse DNS name of it. */
  async matchesAddress(address: string): Promise<boolean> {
    if (this.lists(address)) return true;
    if (!this.#allowsReverseLookup) return false;
    const names = (await this.#resolver.namesOf(address)).filter((name) => this.lists(name));
    return this.#anyResolvesTo(names, address);
  }

  /** Whether the certificate lists one of a member's configured hosts, or matches an address of one. */
  async matchesMember(hosts: readonly string[]): Promise<boolean> {
    if (hosts.some((host) => this.lists(host))) return true;
    return someAsync(hosts, async (host) => {
      const addresses = isIP(host) === 0 ? await this.#resolver.addressesOf(host) : [host];
      return someAsync(addresses, (address) => this.matchesAddress(address));
    });
  }

  /**
   * Whether the certificate matches the address that an unlisted server connects from. Such a server may have no PTR
   * record yet, so a name in its certificate that resolves to the address is enough.
   */
  async matchesJoiner(address: string): Promise<boolean> {
    if (this.lists(address)) return true;
    const names = this.#allowsReverseLookup ? this.#alternativeNames(DNS_NAME).filter((name) => this.lists(name)) : [];
    return someAsync([this.matchesAddress(address), this.#anyResolvesTo(names, address)], (result) => result);
  }

  #anyResolvesTo(names: readonly string[], address: string): Promise<boolean> {
    return someAsync([...new Set(names)].slice(0, MAX_NAMES), async (name) =>
      (await this.#resolver.addressesOf(name)).map(canonical).includes(canonical(address)),
    );
  }

  #alternativeNames(...kinds: readonly number[]): string[] {
    const { alternativeNames } = certificateNames(this.#certificate.raw);
    return alternativeNames.filter(({ kind }) => kinds.includes(kind)).map(({ name }) => name);
  }
}

/** Normalizes an IP address for comparison. An IPv6 address has many spellings, and may carry a zone. */
function canonical(address: string): string {
  return isIP(address) === 6
    ? new SocketAddress({ address: address.replace(/%.*/, ""), family: "ipv6" }).address
    : address;
}

/** Runs all tests at once and resolves at the first success, so that one slow lookup does not delay a match. */
function someAsync<T>(items: readonly T[], test: (item: T) => Promise<boolean>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const tests = items.map(async (item) => {
      if (await test(item)) resolve(true);
    });
    Promise.all(tests).then(() => resolve(false), reject);
  });
}
