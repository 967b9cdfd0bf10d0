/** What one server reports about its tenants: in a virtual node, in its metrics and in the admin command `top`. */

import type { Writer } from "@vivarium/core/jute";
import {
  ErrorCode,
  MAX_TENANTS,
  TENANTS_PATH,
  type Tenant,
  type TenantReport,
  type TenantUsage,
} from "@vivarium/core/protocol";
import type { ServerConfig } from "../../config/index.ts";
import type { ClientConnection, ClientListener } from "../../connections/index.ts";
import { writeVirtualNode } from "../../extensions/index.ts";
import type { ServerStats, TenantCounters } from "../../metrics/index.ts";
import { type DataTree, isSuperuser, NONE } from "../../tree/index.ts";

export interface TenantUsageSource {
  readonly config: ServerConfig;
  readonly tree: DataTree;
  readonly stats: ServerStats;
  readonly listener: Pick<ClientListener, "connections">;
}

/** The usage of every tenant. It takes time in proportion to the number of tenants and connections. */
export function tenantUsages(source: TenantUsageSource): TenantUsage[] {
  const { tree, listener } = source;
  dropStaleCounters(source);
  if (tree.tenants.isEmpty) return [];
  const sessions = new Map<string, number>();
  for (const { state, usedTenants } of listener.connections()) {
    if (state === "open") for (const name of usedTenants ?? []) sessions.set(name, (sessions.get(name) ?? 0) + 1);
  }
  return Array.from(tree.tenants, ({ name, path, limits, isRemoved }) => {
    const { nodes } = tree;
    const root = nodes.findPath(path);
    const { requests = 0, throttled = 0 } = source.stats.tenants.get(name) ?? {};
    const znodes = root === NONE ? 0 : 1 + nodes.descendants(root);
    const bytes = root === NONE ? 0 : Math.max(0, nodes.dataLength(root)) + nodes.dataBytesBelow(root);
    return { name, path, limits, isRemoved, znodes, bytes, sessions: sessions.get(name) ?? 0, requests, throttled };
  });
}

/** Answers a getData request for `TENANT_REPORT_PATH`, and returns an ErrorCode. A real node at that path is ignored. */
export function answerTenantReport(source: TenantUsageSource, caller: ClientConnection, out: Writer): number {
  if (!isSuperuser(caller.authInfo)) return ErrorCode.NOAUTH;
  const { digestAlgorithm, skipAcl, reconfigEnabled } = source.config;
  const isReconfigOpen = skipAcl && reconfigEnabled;
  const report: TenantReport = { digestAlgorithm, isReconfigOpen, tenants: tenantUsages(source) };
  return writeVirtualNode(out, new TextEncoder().encode(JSON.stringify(report)));
}

type CounterSource = Pick<TenantUsageSource, "tree" | "stats">;

/** Returns a tenant's counters. They outlast terms and changes of its definition. */
export function countersOf(source: CounterSource, { name }: Tenant): TenantCounters {
  const { tenants } = source.stats;
  const czxid = czxidOf(source.tree, name);
  let counters = tenants.get(name);
  if (counters?.czxid === czxid) return counters;
  // This bounds the map on a server whose usage is never read.
  if (tenants.size > 2 * MAX_TENANTS) dropStaleCounters(source);
  counters = { czxid, requests: 0, throttled: 0 };
  tenants.set(name, counters);
  return counters;
}

function dropStaleCounters({ tree, stats }: CounterSource): void {
  for (const [name, { czxid }] of stats.tenants) if (czxid !== czxidOf(tree, name)) stats.tenants.delete(name);
}

function czxidOf({ nodes }: DataTree, name: string): number {
  const definition = nodes.findPath(`${TENANTS_PATH}/${name}`);
  return definition === NONE ? -1 : nodes.czxid(definition);
}
