import type { AuthContext, AuthId, AuthProvider } from "../tree/index.ts";
import { IpNetwork } from "./ip-network.ts";

/**
 * The "ip" scheme: a connection's ID is its remote address. In an ACL the ID is an address or a network, such as
 * "10.0.0.0/8" or "2001:db8::/32". An address is not a credential, so an ACL entry with the "auth" scheme does not
 * expand to it.
 *
 * @see IPAuthenticationProvider
 */
export class IpProvider implements AuthProvider {
  readonly scheme = "ip";
  readonly isAuthenticated = false;

  readonly #network = new IpNetwork();
  /** The address that was matched last. The entries of an ACL are all compared with the same one. */
  readonly #client = new IpNetwork();
  #clientId = "";

  authenticate(_auth: Uint8Array, context: AuthContext): AuthId[] {
    return [ipId(context.remoteAddress)];
  }

  isValid(expression: string): boolean {
    return this.#network.parse(expression);
  }

  matches(id: string, expression: string): boolean {
    if (id !== this.#clientId) this.#client.parseAddress(id);
    this.#clientId = id;
    return this.#network.parse(expression) && this.#network.contains(this.#client);
  }

  userName(id: string): string {
    return id;
  }
}

/**
 * Returns the ID for a remote address. IPv4-mapped addresses become IPv4, and the IPv6 zone is dropped. Zero groups are
 * not compressed, because Java does not compress them and clients compare the strings.
 */
export function ipId(remoteAddress: string): AuthId {
  const withoutZone = remoteAddress.replace(/%.*/s, "");
  const address = withoutZone.replace(/^::ffff:(?=\d+\.)/i, "");
  if (!address.includes(":")) return { scheme: "ip", id: address };
  const parsed = new IpNetwork();
  return { scheme: "ip", id: parsed.parseAddress(address) ? parsed.formatIpv6() : "" };
}
