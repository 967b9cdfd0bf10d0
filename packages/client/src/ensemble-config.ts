/**
 * The client addresses in /zookeeper/config, merged with those that the user gave.
 *
 *   server.1=host:2888:3888:participant;0.0.0.0:2181
 *   server.2=host-a:2888:3888|host-b:2888:3888;2181
 *
 * A server that listens on a wildcard says nothing about where it is reached: then it is the name it has in the
 * ensemble. The user's own list always stays, last in preference to nothing: what the servers call themselves need not
 * be reachable from here (containers, address translation). @see QuorumPeer.QuorumServer
 */
import { type Member, parseServerLine } from "@vivarium/core/protocol";
import { type Host, hostText } from "./connect-string.ts";

const WILDCARDS = new Set(["0.0.0.0", "::", "0:0:0:0:0:0:0:0", "*", ""]);

export function clientHosts(config: string): Host[] {
  return config.split("\n").flatMap((line) => {
    const [, id, text = ""] = /^server\.(\d+)=(.*)$/.exec(line.trim()) ?? [];
    const member = parseServerLine(Number(id), text);
    return "problem" in member ? [] : (memberHost(member) ?? []);
  });
}

/** Where clients reach it; undefined when its line does not say. */
export function memberHost({ client, addresses }: Member): Host | undefined {
  if (client === undefined || !WILDCARDS.has(client.host)) return client;
  const own = addresses[0]?.host ?? "";
  return WILDCARDS.has(own) ? undefined : { host: own, port: client.port };
}

/** The user's servers, then those of the configuration that are not among them. */
export function mergeHosts(seeds: readonly Host[], configured: readonly Host[]): Host[] {
  const known = new Set(seeds.map(hostText));
  return [...seeds, ...configured.filter((host) => !known.has(hostText(host)))];
}

export function sameHosts(a: readonly Host[], b: readonly Host[]): boolean {
  const known = new Set(a.map(hostText));
  return known.size === new Set(b.map(hostText)).size && b.every((host) => known.has(hostText(host)));
}
