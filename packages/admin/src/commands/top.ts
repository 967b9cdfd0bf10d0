import type { TenantUsage } from "@vivarium/core/protocol";
import { tenantUsages } from "@vivarium/server/internal/metric-tables";
import { type CustomResponseCommand, errorResponse } from "./command.ts";

const MAX_SECONDS = 60;
/** The maximum number of concurrent samples. Each one installs a request hook that adds overhead to every request. */
const MAX_REQUEST_HOOKS = 6;
const ORDERS = ["requests", "reads", "writes", "bytes"] as const;

/**
 * `top?seconds=5&depth=2&rows=10&by=requests` samples requests for some seconds and reports the heaviest traffic,
 * and the usage of every tenant.
 * Apache ZooKeeper has no such command.
 */
export const topCommand: CustomResponseCommand = {
  names: ["top"],
  access: { origin: "vivarium", exposes: "sessions", changes: "nothing" },
  async respond(server, { running, traffic, query }) {
    const seconds = Number(query.get("seconds") ?? 5);
    const depth = Number(query.get("depth") ?? 2);
    const rows = Number(query.get("rows") ?? 10);
    const by = ORDERS.find((order) => order === (query.get("by") ?? "requests"));
    if (!(seconds > 0 && seconds <= MAX_SECONDS))
      return errorResponse(400, `seconds must be greater than 0 and at most ${MAX_SECONDS}`);
    if (![depth, rows].every((count) => Number.isInteger(count) && count >= 1 && count <= 1000))
      return errorResponse(400, "depth and rows must be integers from 1 to 1000");
    if (by === undefined) return errorResponse(400, `by must be one of: ${ORDERS.join(", ")}`);
    if (traffic === undefined) return errorResponse(501, "request sampling is not available on this server");
    if (traffic.hookCount >= MAX_REQUEST_HOOKS)
      return errorResponse(429, "too many samples are in progress; try again later");
    const end = traffic.sample({ depth, rows, by });
    const before = tenantUsages(server);
    await new Promise<void>((resolve) => server.clock.setTimer(seconds * 1000, resolve, { background: true }));
    // The term may have ended meanwhile.
    const { server: current } = running.status();
    return {
      data: { seconds, ...end(), tenants: usageSince(before, current === null ? before : tenantUsages(current)) },
    };
  },
};

/** Returns the usage with only the requests since `before`. A counter that has fallen was reset. */
function usageSince(before: readonly TenantUsage[], after: readonly TenantUsage[]): TenantUsage[] {
  const byName = new Map(before.map((usage) => [usage.name, usage]));
  return after.map((usage) => {
    const start = byName.get(usage.name);
    if (start === undefined || start.requests > usage.requests || start.throttled > usage.throttled) return usage;
    return { ...usage, requests: usage.requests - start.requests, throttled: usage.throttled - start.throttled };
  });
}
