import type { TlsOptions } from "@vivarium/core/runtime";
import { formatHost, type Host, parseConnectString } from "./connect-string.ts";
import { memberClientAddress } from "./ensemble-config.ts";
import type { EnsembleMember } from "./ensemble-members.ts";
import { AbortError } from "./errors.ts";
import { NO_CONNECT_WARNING } from "./options.ts";
import { connect } from "./zookeeper.ts";

export interface LocateOptions {
  readonly hosts: string;
  readonly tls?: TlsOptions | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Addresses found by an earlier call, by server id. */
  readonly known: ReadonlyMap<number | null, string | null>;
}

/**
 * Returns each member's client address as "host:port", in order, or null if it cannot be determined.
 *
 * A line with only a TLS port counts if `tls` is set. A member without a configured port is assumed to use the same port as
 * the servers in `hosts`. That fails if those use different ports, or if members share a machine. To identify such members,
 * this opens a session on each server in `hosts` and reads the server id from the top byte of the session id.
 */
export async function locateMembers(
  members: readonly EnsembleMember[],
  options: LocateOptions,
): Promise<(string | null)[]> {
  const seedHosts = parseConnectString(options.hosts).hosts;
  const clientAddresses = configuredAddresses(members, options);
  if (!clientAddresses.includes(null)) return clientAddresses;
  const unmatchedHosts = seedHosts.map(formatHost).filter((host) => !clientAddresses.includes(host));
  const ids = await Promise.all(unmatchedHosts.map((host) => readServerId(host, options)));
  return members.map((member, index) => {
    const guessed = guessAddress(member, members, seedHosts);
    const isOfOtherServer = ids[unmatchedHosts.indexOf(guessed ?? "")] !== undefined;
    return clientAddresses[index] ?? unmatchedHosts[ids.indexOf(member.id)] ?? (isOfOtherServer ? null : guessed);
  });
}

/** Like {@link locateMembers}, but opens no session, so the members that only a session identifies are null. */
export function configuredAddresses(
  members: readonly EnsembleMember[],
  options: Pick<LocateOptions, "hosts" | "tls" | "known">,
): (string | null)[] {
  const seedHosts = parseConnectString(options.hosts).hosts;
  const hasOnePort = new Set(seedHosts.map(({ port }) => port)).size === 1;
  return members.map((member) => {
    if (member.client !== undefined) return formatHost(memberClientAddress(member) ?? member.client);
    const secure = options.tls && memberClientAddress(member, member.secureClient);
    if (secure !== undefined) return formatHost(secure);
    return options.known.get(member.id) || (hasOnePort ? guessAddress(member, members, seedHosts) : null);
  });
}

function guessAddress(
  member: EnsembleMember,
  members: readonly EnsembleMember[],
  seeds: readonly Host[],
): string | null {
  const host = member.addresses[0]?.host;
  const seed = seeds.find((candidate) => candidate.host === host) ?? seeds[0];
  const isHostShared = members.filter(({ addresses }) => addresses[0]?.host === host).length > 1;
  return host === undefined || seed === undefined || isHostShared ? null : formatHost({ host, port: seed.port });
}

const SERVER_ID_SHIFT = 56n;

/** Returns the id of the server that created a session. */
export const serverIdOf = (sessionId: bigint): number => Number(BigInt.asUintN(64, sessionId) >> SERVER_ID_SHIFT);

async function readServerId(host: string, { tls, signal, timeoutMs }: LocateOptions): Promise<number | undefined> {
  try {
    const zk = await connect(host, {
      ...(tls && { tls }),
      ...(signal && { signal }),
      connectTimeoutMs: timeoutMs,
      renewSession: false,
      ...NO_CONNECT_WARNING,
    });
    const id = zk.session?.id;
    await zk.close({ signal, timeoutMs });
    return id === undefined ? undefined : serverIdOf(id);
  } catch (error) {
    if (error instanceof AbortError) throw error;
    return undefined;
  }
}
