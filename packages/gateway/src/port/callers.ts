/**
 * Who sends a request. Anybody can write `X-Forwarded-For`, so it is read from its end, and only as long as the one who
 * added to it is a proxy that the operator has named.
 *
 *   X-Forwarded-For: forged, client, proxy 1      connection from: proxy 2
 *                            ▲ the first from the right that is no proxy
 */
import type { IncomingHttpHeaders } from "node:http";
import { BlockList, isIP, type Socket } from "node:net";
import type { Guest, Security } from "@vivarium/core/runtime";
import { Problem } from "../problem.ts";

export interface Caller extends Guest {
  /** It speaks HTTPS, with the gateway or with a proxy. */
  readonly isSecure: boolean;
  /** It says that it forwards the request, but it is not a trusted proxy: `address` is not that of the real caller. */
  readonly isRelayed?: true;
}

/** Stands for a caller whose address the server is not told. Only an ACL that names every address matches it. */
export const UNKNOWN_ADDRESS = "0.0.0.0";

/** The caller as ACLs may see it. A proxy's address is not lent to the clients behind it. */
export function guestOf({ address, security, isRelayed }: Caller): Guest {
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
        throw new TypeError(`${proxy} is no proxy's address: write 10.0.0.7, or 10.0.0.0/8 for a network`);
      }
      this.#proxies.addSubnet(address, Number(bits ?? allBits), familyOf(address));
    }
  }

  isProxy(address: string): boolean {
    return this.#proxies.check(address, familyOf(address));
  }

  /** @throws Problem 400 */
  of(socket: Socket, headers: IncomingHttpHeaders): Caller {
    const peer = this.#peers.get(socket) ?? this.#meet(socket);
    const forwarded = headers["x-forwarded-for"];
    if (!peer.isProxy || forwarded === undefined) {
      const isRelayed = (forwarded ?? headers.forwarded ?? headers["x-real-ip"]) !== undefined;
      return isRelayed ? { ...peer, isRelayed } : peer;
    }
    const hops = String(forwarded).split(",").map(plainAddress);
    const address = hops.findLast((hop) => !this.isProxy(hop)) ?? hops[0] ?? "";
    if (isIP(address) === 0) throw new Problem(400, `"${address}" in X-Forwarded-For is no IP address.`);
    // A proxy's certificate is not that of those who come through it.
    return { address, security: undefined, isSecure: headers["x-forwarded-proto"] === "https" };
  }

  #meet(socket: Socket) {
    const address = plainAddress(socket.remoteAddress ?? "");
    const security = this.#securityOf(socket);
    const peer = { address, security, isSecure: security !== undefined, isProxy: this.isProxy(address) };
    this.#peers.set(socket, peer);
    return peer;
  }
}

const familyOf = (address: string) => (address.includes(":") ? "ipv6" : "ipv4");

/** Without the port that some proxies add, and an IPv4 address never in its IPv6 form. */
export function plainAddress(text: string): string {
  const address = text.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, "$1$2");
  return address.replace(/^::ffff:(?=\d+\.)/i, "");
}

export const isLoopback = (address: string): boolean => address === "::1" || address.startsWith("127.");
