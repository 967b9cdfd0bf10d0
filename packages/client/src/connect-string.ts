/** Connect string parsing. See Apache's ConnectStringParser, and DnsSrvHostProvider in ZooKeeper 3.10. */

import { isIP, isIPv4 } from "node:net";
import { domainToASCII } from "node:url";
import { redactUrl } from "@vivarium/core/base";
import { pathProblem } from "@vivarium/core/protocol";
import { ClientOptionError } from "./errors.ts";
import { describeArgument } from "./known-options.ts";

/** The client address of a server. */
export interface Host {
  /** A host name or IP address, without brackets. */
  readonly host: string;
  /** The TCP port. */
  readonly port: number;
}

/** A parsed connect string. */
export interface ConnectTarget {
  /** The listed servers. Empty when `srvName` is set. */
  hosts: Host[];
  /** Name of the SRV record that lists the servers. */
  srvName: string | undefined;
  /** The chroot path, such as "/app", or "" for none. */
  chroot: string;
}

const DEFAULT_PORT = 2181;
const SRV_PREFIX = "dns-srv://";
/** The characters that mark credentials or parameters, as in `user:password@host` and `host?password=secret`. */
const SECRET_MARK = /[@?#=]/;

/**
 * Parses `host:port,host:port/chroot`, `[::1]:2181` or `dns-srv://service.name/chroot`. The default port is 2181.
 * @throws {@link ClientOptionError} if the string is invalid. The message suggests a fix.
 * @example
 * const { hosts, chroot } = parseConnectString("zk1:2181,zk2:2181/app");
 */
export function parseConnectString(text: string): ConnectTarget {
  if (typeof text !== "string" || text.trim() === "") {
    const actual = typeof text === "string" ? "empty" : describeArgument(text);
    throw new ClientOptionError(`the connect string is ${actual}; write "host:port" or "host:port,host:port/chroot"`);
  }
  return withoutSecrets(text, parseTarget);
}

/**
 * Parses a list of servers without a chroot.
 * @throws {@link ClientOptionError}
 */
export function parseHosts(text: string): Host[] {
  if (typeof text !== "string")
    throw new ClientOptionError(`the servers are ${describeArgument(text)}; write "host:port,host:port"`);
  return withoutSecrets(text, parseHostList);
}

/**
 * Runs a parser, whose errors quote its input. A password can contain any delimiter, so an input that may have one gets a
 * general message instead.
 */
function withoutSecrets<T>(text: string, parse: (text: string) => T): T {
  try {
    return parse(text);
  } catch (error) {
    if (!SECRET_MARK.test(text)) throw error;
    throw new ClientOptionError(
      `${redactConnectString(text)}: write "host:port,host:port/chroot", without credentials or parameters; credentials have their own options`,
    );
  }
}

/** Hides whatever may be a credential in a connect string, which need not be valid. */
export function redactConnectString(text: string): string {
  // An `@` after a `=` may be part of a parameter's value.
  const equals = text.indexOf("=");
  if (equals !== -1 && equals < text.lastIndexOf("@")) return "***";
  return redactUrl(text).replace(/=.*/s, "=***");
}

function parseTarget(text: string): ConnectTarget {
  const srv = text.startsWith(SRV_PREFIX);
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[0];
  if (!srv && scheme !== undefined) {
    throw new ClientOptionError(`${text}: write ${text.slice(scheme.length) || "host:port"}, without ${scheme}`);
  }
  const rest = srv ? text.slice(SRV_PREFIX.length) : text;
  const slash = rest.indexOf("/");
  const servers = slash === -1 ? rest : rest.slice(0, slash);
  const path = slash === -1 ? "/" : rest.slice(slash);
  if (/[,;][^/,;]*:\d/.test(path)) {
    const hosts = rest.split(/[,;]/).map((entry) => entry.split("/")[0]?.trim());
    const chroot = /^[^,;]*/.exec(path)?.[0];
    throw new ClientOptionError(`${text}: the chroot must appear once, at the end; write ${hosts.join(",")}${chroot}`);
  }
  // In `user:12/34@host:2181`, the start of the password would pass for a port, and the rest for a chroot.
  if (/@[^/@]+:\d/.test(path)) throw new ClientOptionError("the chroot contains a server's address");
  const chroot = normalizeChroot(path);
  if (srv) {
    if (servers === "" || servers.includes(":") || SECRET_MARK.test(servers))
      throw new ClientOptionError(`${text}: write dns-srv://name-of-the-srv-record`);
    return { hosts: [], srvName: servers, chroot };
  }
  return { hosts: parseHostList(servers), srvName: undefined, chroot };
}

function parseHostList(text: string): Host[] {
  if (text.split(",").some((part) => /[;\s]/.test(part.trim()))) {
    const servers = text.split(/[;,\s]+/).filter((part) => part !== "");
    throw new ClientOptionError(`${text}: servers are separated by commas; write ${servers.join(",")}`);
  }
  const hosts = text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "")
    .map(parseHost);
  if (hosts.length === 0) throw new ClientOptionError(`"${text}" names no server; write "host:port"`);
  for (const { host } of hosts) {
    const problem = hostProblem(host);
    if (problem !== undefined) throw new ClientOptionError(problem);
  }
  return hosts;
}

/**
 * Returns a message if `host` must not be resolved. Resolvers take `2181`, `10.1`, `0x7f000001` and `010.0.0.1` for IPv4
 * addresses, which are rarely the intended ones. `domainToASCII` reads them in the same way.
 */
export function hostProblem(host: string): string | undefined {
  if (SECRET_MARK.test(host)) return "a host name cannot contain @, ?, # or =";
  const address = isIP(host) === 0 ? domainToASCII(host) : "";
  if (!isIPv4(address)) return undefined;
  if (/^[1-9]\d{0,4}$/.test(host) && Number(host) <= 65535)
    return `${host} is a port without a host; write host:port, such as localhost:${host}`;
  return `${host} would be read as the IP address ${address}; write a host name, or all four decimal numbers of the address`;
}

/** Validates a chroot. Returns "" for the root, so that the result can be prepended to any path. */
export function normalizeChroot(path: string): string {
  if (path === "/") return "";
  const problem = typeof path === "string" ? pathProblem(path) : "it must be a string";
  if (problem !== undefined) throw new ClientOptionError(`invalid chroot ${JSON.stringify(path)}: ${problem}`);
  return path;
}

function parseHost(text: string): Host {
  const bracketed = /^\[([^\]]+)\](?::(.*))?$/.exec(text);
  if (bracketed !== null) return { host: bracketed[1] as string, port: parsePort(bracketed[2], text) };
  const colon = text.indexOf(":");
  if (colon === -1) return { host: text, port: DEFAULT_PORT };
  if (text.indexOf(":", colon + 1) !== -1) {
    throw new ClientOptionError(`${text}: write an IPv6 address in brackets, such as [::1]:2181`);
  }
  if (colon === 0) throw new ClientOptionError(`${text}: the host before the port is missing`);
  return { host: text.slice(0, colon), port: parsePort(text.slice(colon + 1), text) };
}

function parsePort(text: string | undefined, address: string): number {
  if (text === undefined) return DEFAULT_PORT;
  const port = Number(text);
  if (!/^\d+$/.test(text) || port < 1 || port > 65535) {
    throw new ClientOptionError(`${address}: the port must be a number from 1 to 65535`);
  }
  return port;
}

/** Formats an address as "host:port", or "[::1]:2181" for IPv6. */
export function formatHost(host: Host): string {
  return host.host.includes(":") ? `[${host.host}]:${host.port}` : `${host.host}:${host.port}`;
}
