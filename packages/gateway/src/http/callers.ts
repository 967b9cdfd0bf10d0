import type { IncomingHttpHeaders } from "node:http";
import { BlockList, isIP, type Socket } from "node:net";
import type { CallerOrigin, Security } from "@vivarium/core/runtime";
import { Problem } from "../problem.ts";

/**
 * The sender of a request. `X-Forwarded-For` can be forged, so it is read from right to left and only through trusted
 * proxies. For "forged, client, proxy1" on a connection from proxy2, the caller is "client".
 */
export interface Caller extends CallerOrigin {
  /** Whether the caller uses HTTPS, to the gateway or to a trusted proxy. */
  readonly isSecure: boolean;
  /** Set if an untrusted peer claims to forward the request. `address` is then not that of the real caller. */
  readonly isRelayed?: true;
}

/**
 * The placeholder for an address that is not passed to the server. Only an ACL that covers every address matches it.
 */
export const UNKNOWN_ADDRESS = "0.0.0.0";

/** Returns the origin that ACLs are checked against. Clients behind an untrusted proxy do not inherit its address. */
export function originOf({ address, security, isRelayed }: Caller): CallerOrigin {
  return { address: isRelayed === true ? UNKNOWN_ADDRESS : address, security };
}

export class Callers {
  readonly #proxies = new BlockList();
  readonly #securityOf: (socket: Socket) => Security | undefined;
  readonly #peers = new WeakMap<Socket, Caller & { readonly isProxy: boolean }>();

  /** @param proxies addresses, or networks such as "10.0.0.0/8". @throws TypeError for anything else */
  constructor(proxies: readonly string[], securityOf: (socket: Socket) => Security | undefined) {
    this.#securityOf = securityOf;
    for (const proxy of proxies) {
      const [, address = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(proxy) ?? [];
      const allBits = isIP(address) === 6 ? 128 : 32;
      if (isIP(address) === 0 || Number(bits) > allBits) {
        throw new TypeError(
          `invalid proxy address ${proxy}: write an address such as 10.0.0.7, or a network such as 10.0.0.0/8`,
        );
      }
      this.#proxies.addSubnet(address, Number(bits ?? allBits), familyOf(address));
    }
  }

  isProxy(address: string): boolean {
    return this.#proxies.check(address, familyOf(address));
  }

  /**
   * Identifies the caller of a request.
   * @throws Problem 400 if `X-Forwarded-For` from a trusted proxy has an invalid address
   */
  of(socket: Socket, headers: IncomingHttpHeaders): Caller {
    const peer = this.#peers.get(socket) ?? this.#identifyPeer(socket);
    const forwarded = headers["x-forwarded-for"];
    if (!peer.isProxy || forwarded === undefined) {
      const isRelayed = (forwarded ?? headers.forwarded ?? headers["x-real-ip"]) !== undefined;
      return isRelayed ? { ...peer, isRelayed } : peer;
    }
    const hops = String(forwarded).split(",").map(plainAddress);
    const address = hops.findLast((hop) => !this.isProxy(hop)) ?? hops[0] ?? "";
    if (isIP(address) === 0) throw new Problem(400, `"${address}" in X-Forwarded-For is not an IP address.`);
    // A proxy's certificate does not identify its clients.
    return { address, security: undefined, isSecure: headers["x-forwarded-proto"] === "https" };
  }

  #identifyPeer(socket: Socket) {
    const address = plainAddress(socket.remoteAddress ?? "");
    const security = this.#securityOf(socket);
    const peer = { address, security, isSecure: security !== undefined, isProxy: this.isProxy(address) };
    this.#peers.set(socket, peer);
    return peer;
  }
}

const familyOf = (address: string) => (address.includes(":") ? "ipv6" : "ipv4");

/** Removes the port that some proxies append, and unmaps an IPv4-mapped IPv6 address. */
export function plainAddress(text: string): string {
  const address = text.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, "$1$2");
  return address.replace(/^::ffff:(?=\d+\.)/i, "");
}

export const isLoopback = (address: string): boolean => address === "::1" || address.startsWith("127.");
