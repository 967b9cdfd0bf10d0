/** The usage of all tenants. Each server counts only its own clients, so this opens a session on every member. */

import { errorMessage } from "@vivarium/core/base";
import {
  CONFIG_PATH,
  Perms,
  TENANT_REPORT_PATH,
  type TenantReport,
  type TenantUsage,
  VIRTUAL_CZXID,
} from "@vivarium/core/protocol";
import { NodeClock } from "@vivarium/core/runtime";
import { formatHost, parseConnectString } from "./connect-string.ts";
import { memberClientAddress } from "./ensemble-config.ts";
import type { EnsembleConfig, EnsembleMember } from "./ensemble-members.ts";
import { NoNodeError, RequestError } from "./errors.ts";
import { configuredAddresses, serverIdOf } from "./locate-members.ts";
import type { ClientOptions } from "./options.ts";
import { ZooKeeper } from "./zookeeper.ts";

export interface TenantsViewOptions {
  /**
   * The connect string of the caller's client. It locates the members that have no configured client port. If another
   * client can have written /zookeeper/config, only these addresses get the credentials.
   */
  readonly hosts: string;
  /** The credentials for the session on each member. With `tls`, they are sent only to TLS ports. */
  readonly client: ClientOptions;
  /** The timeout for each step on each server. */
  readonly timeoutMs: number;
  /** Reads each server twice, this far apart, to compute {@link TenantView.perSecond}. */
  readonly sampleMs?: number | undefined;
}

/** A tenant's usage. `sessions`, `requests` and `throttled` are sums over the servers that reported. */
export interface TenantView extends TenantUsage {
  /** Present with `sampleMs`. `busiestServer` is the highest request rate of one server, which `limits.rate` applies to. */
  readonly perSecond?: { readonly requests: number; readonly throttled: number; readonly busiestServer: number };
}

export interface TenantServer {
  /** Null for a standalone server. */
  readonly id: number | null;
  /** "host:port", or null if unknown. It is the TLS port if the caller uses TLS. */
  readonly address: string | null;
  /** A server is "unsupported" if it runs Apache ZooKeeper or Vivarium 1.0. */
  readonly state: "reported" | "unsupported" | "no answer";
  /** See {@link TenantReport.digestAlgorithm}. Null unless the server reported. */
  readonly digestAlgorithm: string | null;
  /** A sentence that names the server and says why it did not report, or null if it did. */
  readonly problem: string | null;
}

export interface TenantsView {
  /** Sorted by name. */
  readonly tenants: readonly TenantView[];
  /** Sorted by id. */
  readonly servers: readonly TenantServer[];
  /** The `problem` of each server that did not report. */
  readonly problems: readonly string[];
}

type Target = Pick<TenantServer, "id" | "address">;
interface Answer {
  readonly server: TenantServer;
  readonly tenants: readonly TenantView[];
}

const NOT_TRUSTED = `was not asked, because a client other than the superuser may have written ${CONFIG_PATH}; check the address, and add it to the connect string`;

const clock = new NodeClock();

/**
 * Returns each tenant's limits and its usage over all servers.
 * @param zk a client without a chroot
 * @throws NoAuthError if `zk` is not the superuser's, or another error of its requests
 */
export async function viewTenants(zk: ZooKeeper, options: TenantsViewOptions): Promise<TenantsView> {
  const { hosts, timeoutMs } = options;
  // Fails before any session is opened for a caller who is not the superuser.
  const report = await readReport(zk, timeoutMs);
  const config = await zk.getConfig({ timeoutMs });
  const { members } = config;
  const seeds = parseConnectString(hosts).hosts.map(formatHost);
  const answers =
    members.length === 0
      ? [await sample(zk, { id: null, address: seeds[0] ?? null }, options)]
      : await queryMembers(
          targetsOf(members, seeds, options),
          seeds,
          await isTrusted(zk, config, report, timeoutMs),
          options,
        );
  const usageByName = Map.groupBy(
    answers.flatMap(({ tenants }) => tenants),
    ({ name }) => name,
  );
  const servers = answers.map(({ server }) => server);
  return {
    tenants: [...usageByName.values()].map((usage) => usage.reduce(add)).sort((a, b) => (a.name < b.name ? -1 : 1)),
    servers,
    problems: servers.flatMap(({ problem }) => problem ?? []),
  };
}

/**
 * Whether only the servers and the superuser decide the members' addresses. Any other writer could collect the superuser's
 * credentials. The servers always store the data version -1, which a client's setData never yields. A server without
 * a report does not say whether it skips ACLs.
 */
async function isTrusted(
  zk: ZooKeeper,
  { stat }: EnsembleConfig,
  report: TenantReport | undefined,
  timeoutMs: number,
): Promise<boolean> {
  if (report === undefined || report.isReconfigOpen) return false;
  const { acl } = await zk.getACL(CONFIG_PATH, { timeoutMs });
  return stat.version === -1 && acl.every(({ perms }) => (perms & (Perms.WRITE | Perms.ADMIN)) === 0);
}

function targetsOf(
  members: readonly EnsembleMember[],
  seeds: readonly string[],
  options: TenantsViewOptions,
): Target[] {
  const { hosts, client } = options;
  // If the caller reaches a client port with TLS, the ports accept both (`client.portUnification`).
  const isUnified = members.some((member) => {
    const address = memberClientAddress(member);
    return address !== undefined && seeds.includes(formatHost(address));
  });
  const reachable = members.map((member) =>
    client.tls === undefined || (isUnified && member.secureClient === undefined)
      ? member
      : { ...member, client: undefined },
  );
  const addresses = configuredAddresses(reachable, { hosts, tls: client.tls, known: new Map() });
  return members.map(({ id }, index) => ({ id, address: addresses[index] ?? null }));
}

/** A configured address can be missing, or out of the caller's reach, as behind NAT. The caller's own addresses then stand in. */
async function queryMembers(
  targets: readonly Target[],
  seeds: readonly string[],
  areTargetsTrusted: boolean,
  options: TenantsViewOptions,
): Promise<Answer[]> {
  const query = async (target: Target): Promise<Answer> =>
    areTargetsTrusted || target.address === null || seeds.includes(target.address)
      ? queryServer(target, options)
      : failure(target, "no answer", NOT_TRUSTED);
  const answers = await Promise.all(targets.map(query));
  if (answers.every(({ server }) => server.state !== "no answer")) return answers;
  const otherSeeds = seeds.filter((seed) => !targets.some(({ address }) => address === seed));
  const others = await Promise.all(otherSeeds.map((address) => queryServer({ id: null, address }, options)));
  return answers.map((answer) => {
    const { id, state } = answer.server;
    return (state === "no answer" && others.find(({ server }) => server.id === id)) || answer;
  });
}

/** Reads a server's report in a new session. If the target has no id, the session supplies it. */
async function queryServer(target: Target, options: TenantsViewOptions): Promise<Answer> {
  const { client, timeoutMs } = options;
  if (target.address === null)
    return failure(
      target,
      "no answer",
      "is down, or its client port is unknown; add its address to the connect string",
    );
  const unreachable = new AbortController();
  await using zk = new ZooKeeper(target.address, {
    ...client,
    renewSession: false,
    hostTimeoutMs: timeoutMs,
    // A delay means that every address of the host has been tried.
    onSessionEvent: (event) => event.type === "connectFailed" && event.retryInMs > 0 && unreachable.abort(event.error),
  });
  try {
    await zk.connected({ timeoutMs, signal: unreachable.signal });
    return await sample(zk, { ...target, id: target.id ?? serverIdOf(zk.session.id) }, options);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return failure(target, "no answer", `did not report: ${errorMessage(unreachable.signal.reason ?? error)}`);
  }
}

async function sample(zk: ZooKeeper, target: Target, { timeoutMs, sampleMs }: TenantsViewOptions): Promise<Answer> {
  const first = await readReport(zk, timeoutMs);
  if (first === undefined)
    return failure(target, "unsupported", "runs Apache ZooKeeper or Vivarium 1.0, which cannot enforce tenants");
  const server = { ...target, state: "reported", digestAlgorithm: first.digestAlgorithm, problem: null } as const;
  if (sampleMs === undefined) return { server, tenants: first.tenants };
  const startedMs = clock.monotonicMs();
  await new Promise<void>((resolve) => clock.setTimer(sampleMs, resolve));
  const second = (await readReport(zk, timeoutMs)) ?? first;
  const seconds = (clock.monotonicMs() - startedMs) / 1000;
  const before = new Map(first.tenants.map((usage) => [usage.name, usage]));
  const tenants = second.tenants.map((usage) => {
    const rateOf = (counter: "requests" | "throttled") =>
      Math.round(Math.max(0, usage[counter] - (before.get(usage.name)?.[counter] ?? 0)) / seconds);
    const requests = rateOf("requests");
    return { ...usage, perSecond: { requests, throttled: rateOf("throttled"), busiestServer: requests } };
  });
  return { server, tenants };
}

/** Returns undefined if the server has no report. Any client can create a real node at that path on such a server. */
async function readReport(zk: ZooKeeper, timeoutMs: number): Promise<TenantReport | undefined> {
  try {
    const { data, stat } = await zk.getData(TENANT_REPORT_PATH, { timeoutMs });
    return stat.czxid === VIRTUAL_CZXID ? (JSON.parse(String(data)) as TenantReport) : undefined;
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  }
}

function failure(target: Target, state: TenantServer["state"], reason: string): Answer {
  const { id, address } = target;
  const name = id === null ? `The server at ${address}` : `Server ${id}${address === null ? "" : ` (${address})`}`;
  const problem = `${name} ${reason}${reason.endsWith(".") ? "" : "."}`;
  return { server: { ...target, state, digestAlgorithm: null, problem }, tenants: [] };
}

/** Adds the counters of two servers. Both hold the same subtree, so its size is not added. */
function add(a: TenantView, b: TenantView): TenantView {
  const perSecond = a.perSecond &&
    b.perSecond && {
      requests: a.perSecond.requests + b.perSecond.requests,
      throttled: a.perSecond.throttled + b.perSecond.throttled,
      busiestServer: Math.max(a.perSecond.busiestServer, b.perSecond.busiestServer),
    };
  return {
    ...a,
    sessions: a.sessions + b.sessions,
    requests: a.requests + b.requests,
    throttled: a.throttled + b.throttled,
    ...(perSecond && { perSecond }),
  };
}
