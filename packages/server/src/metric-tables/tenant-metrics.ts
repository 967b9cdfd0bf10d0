/** Metrics for the usage and the limits of each tenant. They are read from the current tenants, so a deleted one has none. */
import type { TenantUsage } from "@vivarium/core/protocol";
import { labeledBy, type MetricDefinition, type MetricSource } from "./metric.ts";

const { counter, gauge } = labeledBy("tenant");

/** A tenant for which `read` returns undefined gets no sample. */
const byTenant =
  (read: (usage: TenantUsage) => number | undefined) =>
  ({ tenants }: MetricSource) => {
    const values = new Map<string, number>();
    for (const usage of tenants) {
      const value = read(usage);
      if (value !== undefined) values.set(usage.name, value);
    }
    return values;
  };

export const tenantMetrics: readonly MetricDefinition[] = [
  counter(
    "tenant_requests",
    "requests",
    "Requests of the tenant's members at this server, counted as its rate limit counts them.",
    byTenant(({ requests }) => requests),
  ),
  counter(
    "tenant_throttled_requests",
    "requests",
    "Those of `tenant_requests` that the tenant's rate limit delayed or refused.",
    byTenant(({ throttled }) => throttled),
  ),
  gauge(
    "tenant_sessions",
    "sessions",
    "Sessions on this server that have used the tenant's subtree as members.",
    byTenant(({ sessions }) => sessions),
  ),
  gauge(
    "tenant_znodes",
    "znodes",
    "Znodes in the tenant's subtree, including its root.",
    byTenant(({ znodes }) => znodes),
  ),
  gauge(
    "tenant_bytes",
    "bytes",
    "Data in the tenant's subtree.",
    byTenant(({ bytes }) => bytes),
  ),
  gauge(
    "tenant_rate_limit",
    "requests",
    "The tenant's limit on requests per second at each server, if it has one.",
    byTenant(({ limits }) => limits.rate),
  ),
  gauge(
    "tenant_znodes_limit",
    "znodes",
    "The limit on `tenant_znodes`, if there is one.",
    byTenant(({ limits }) => limits.znodes),
  ),
  gauge(
    "tenant_bytes_limit",
    "bytes",
    "The limit on `tenant_bytes`, if there is one.",
    byTenant(({ limits }) => limits.bytes),
  ),
];
