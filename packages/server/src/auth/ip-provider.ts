import type { Id } from "@vivarium/core/protocol";
import ipaddr from "ipaddr.js";
import type { AuthContext, AuthProvider } from "../tree/index.ts";

type IpAddress = ipaddr.IPv4 | ipaddr.IPv6;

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

  authenticate(_auth: Uint8Array, context: AuthContext): Id[] {
    return [ipId(context.remoteAddress)];
  }

  isValid(expression: string): boolean {
    return parseNetwork(expression) !== undefined;
  }

  matches(id: string, expression: string): boolean {
    const network = parseNetwork(expression);
    const address = parseAddress(id);
    if (network === undefined || address?.kind() !== network.address.kind()) return false;
    return address.match(network.address, network.bits);
  }

  userName(id: string): string {
    return id;
  }
}

/**
 * Returns the ID for a remote address. IPv4-mapped addresses become IPv4, and the IPv6 zone is dropped. Zero groups are
 * not compressed, because Java does not compress them and clients compare the strings.
 */
export function ipId(remoteAddress: string): Id {
  const withoutZone = remoteAddress.replace(/%.*/s, "");
  const address = withoutZone.replace(/^::ffff:(?=\d+\.)/i, "");
  return { scheme: "ip", id: address.includes(":") ? (parseAddress(address)?.toNormalizedString() ?? "") : address };
}

function parseNetwork(expression: string): { readonly address: IpAddress; readonly bits: number } | undefined {
  const [, text = "", prefix] = /^([^/]*)(?:\/(\d{1,9}))?$/.exec(expression) ?? [];
  const address = parseAddress(text);
  if (address === undefined) return undefined;
  const maxBits = address.kind() === "ipv4" ? 32 : 128;
  const bits = Number(prefix ?? maxBits);
  return bits <= maxBits ? { address, bits } : undefined;
}

/** Four decimal parts. As in Apache, a leading zero does not mean octal. */
const IPV4 = /^\d{1,9}(?:\.\d{1,9}){3}$/;
/** One to eight groups of at most four digits, without a zone or an embedded IPv4 address. */
const IPV6_GROUPS = /^[0-9a-f]{1,4}(?::[0-9a-f]{1,4}){0,7}$/i;

/**
 * Parses an IP address in one of the notations that Apache accepts. ipaddr.js alone would also accept forms such as
 * "127.1" and "0x7f.0.0.1".
 */
function parseAddress(text: string): IpAddress | undefined {
  if (IPV4.test(text)) {
    const octets = text.split(".").map(Number);
    return octets.every((octet) => octet <= 255) ? new ipaddr.IPv4(octets) : undefined;
  }
  const halves = text.split("::").filter((half) => half !== "");
  // "::" must stand for at least one group.
  const maxGroups = text.includes("::") ? 7 : 8;
  const isPlain = halves.every((half) => IPV6_GROUPS.test(half)) && halves.join(":").split(":").length <= maxGroups;
  return isPlain && ipaddr.IPv6.isValid(text) ? ipaddr.IPv6.parse(text) : undefined;
}
