/**
 * The "ip" scheme: a connection's ID is its remote address. In an ACL the ID is an address or a network, such as
 * "10.0.0.0/8" or "2001:db8::/32". An address is not a credential, so "auth" does not expand to it.
 *
 * @see IPAuthenticationProvider
 */
import type { Id } from "@vivarium/core/protocol";
import type { AuthContext, AuthProvider } from "./auth-provider.ts";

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
    if (network === undefined || address === undefined || address.length !== network.address.length) return false;
    return samePrefix(address, network.address, network.bits);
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
  const withoutZone = remoteAddress.replace(/%.*$/, "");
  const address = withoutZone.replace(/^::ffff:(?=\d+\.)/i, "");
  return { scheme: "ip", id: address.includes(":") ? inFull(parseV6(address) ?? []) : address };
}

function inFull(address: readonly number[]): string {
  const groups: string[] = [];
  for (let i = 0; i < address.length; i += 2) {
    groups.push((((address[i] as number) << 8) | (address[i + 1] as number)).toString(16));
  }
  return groups.join(":");
}

interface IpNetwork {
  readonly address: readonly number[];
  readonly bits: number;
}

function parseNetwork(expression: string): IpNetwork | undefined {
  const slash = expression.indexOf("/");
  const address = parseAddress(slash === -1 ? expression : expression.slice(0, slash));
  if (address === undefined) return undefined;
  const allBits = address.length * 8;
  if (slash === -1) return { address, bits: allBits };
  const bits = decimal(expression.slice(slash + 1), allBits);
  return bits === undefined ? undefined : { address, bits };
}

/** Returns the 4 or 16 bytes of an address. */
function parseAddress(text: string): number[] | undefined {
  return text.includes(":") ? parseV6(text) : parseV4(text);
}

function parseV4(text: string): number[] | undefined {
  const bytes = text.split(".").map((part) => decimal(part, 255));
  return bytes.length === 4 && bytes.every((byte) => byte !== undefined) ? bytes : undefined;
}

function parseV6(text: string): number[] | undefined {
  const halves = text.split("::").map((half) => (half === "" ? [] : half.split(":")));
  const [head = [], tail = []] = halves;
  const written = head.length + tail.length;
  // "::" replaces at least one group, and may appear only once.
  if (halves.length === 1 ? written !== 8 : halves.length > 2 || written > 7) return undefined;
  const groups = [...head, ...Array<string>(8 - written).fill("0"), ...tail];
  const bytes: number[] = [];
  for (const group of groups) {
    if (!/^[0-9a-f]{1,4}$/i.test(group)) return undefined;
    const value = Number.parseInt(group, 16);
    bytes.push(value >> 8, value & 0xff);
  }
  return bytes;
}

function decimal(text: string, max: number): number | undefined {
  const value = /^\d{1,9}$/.test(text) ? Number(text) : max + 1;
  return value <= max ? value : undefined;
}

function samePrefix(a: readonly number[], b: readonly number[], bits: number): boolean {
  for (let i = 0; i * 8 < bits; i++) {
    const difference = (a[i] as number) ^ (b[i] as number);
    // The prefix may cover only the upper bits of the last byte.
    if (difference >> Math.max(0, 8 - (bits - i * 8)) !== 0) return false;
  }
  return true;
}
