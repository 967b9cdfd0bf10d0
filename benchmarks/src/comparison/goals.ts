import type { Scale } from "./suite.ts";
import type { Role } from "./target.ts";
import { STALL } from "./with-server.ts";

/** The commit that has the role "earlier", unless `--earlier` names another. */
export const EARLIER_COMMIT = "0f07563";

/** The value with which a metric of the candidate (the system being evaluated) is compared. */
export type Reference =
  | { readonly role: Exclude<Role, "candidate"> }
  /**
   * Another metric of the candidate, or of the target `of`. The ratio is divided by `per` if the two workloads differ in
   * size.
   */
  | { readonly key: string; readonly of?: Role; readonly per?: number }
  /** No reference: the worst value is checked, or the median if `appliesTo` is "median". */
  | "none";

export interface Goal {
  readonly key: string;
  readonly relativeTo: Reference;
  /** Whether the limit applies to the ratio or to the candidate's median. Default: the ratio. */
  readonly appliesTo?: "ratio" | "median";
  readonly atLeast?: number;
  readonly atMost?: number;
}

const apache = { role: "baseline" } as const;
const earlier = { role: "earlier" } as const;
const bare = { role: "bare" } as const;
/** Tolerance for linear scaling: the cost per item may grow by this factor. */
const LINEAR = 1.3;
/** Allowed memory growth for ten times the work. The garbage collector grows the heap in a longer run. */
const BOUNDED = 2;
/**
 * The ratio up to which two byte counts are considered equal. The 1% tolerance covers pings, which are sent regardless
 * of the writes.
 */
const EQUAL = 1.01;

/** Returns the performance goals. Most are ratios between two results of the same run. */
export function goalsOf({ children, sessions }: Scale): readonly Goal[] {
  const fewSessions = Math.floor(sessions / 8);
  return [
    { key: "reads", relativeTo: apache, atLeast: 5 },
    { key: "reads.p99", relativeTo: apache, atMost: 0.5 },
    { key: "writes", relativeTo: apache, atLeast: 2.5 },
    { key: "writes.p99", relativeTo: apache, atMost: 0.5 },
    { key: "mixed", relativeTo: apache, atLeast: 4 },
    { key: "mixed.read.p99", relativeTo: apache, atMost: 0.5 },
    { key: "mixed.write.p99", relativeTo: apache, atMost: 0.5 },
    { key: "sequential.read", relativeTo: apache, atMost: 0.4 },
    { key: "sequential.write", relativeTo: apache, atMost: 0.85 },
    { key: "connections.500.reads.cpu", relativeTo: apache, atMost: 0.6 },
    { key: "connections.500.writes.cpu", relativeTo: apache, atMost: 0.6 },
    { key: "fixed.read.p99", relativeTo: apache, atMost: 0.5 },
    { key: "fixed.write.p99", relativeTo: apache, atMost: 0.5 },
    ...["io.plain", "io.tls"].flatMap((io) => [
      { key: `${io}.1.main`, relativeTo: { key: `${io}.0.main` }, atMost: 0.25 },
      { key: `${io}.1.cpu`, relativeTo: { key: `${io}.0.cpu` }, atMost: 1.25 },
      { key: `${io}.1`, relativeTo: { key: `${io}.0` }, atLeast: 0.9 },
    ]),
    { key: "tls.reads", relativeTo: apache, atLeast: 2.5 },
    { key: "tls.writes", relativeTo: apache, atLeast: 2.5 },
    { key: "tls.opened", relativeTo: apache, atLeast: 1 },
    { key: "tls.memory", relativeTo: apache, atMost: 0.5 },
    { key: "creates", relativeTo: apache, atLeast: 3 },
    { key: "creates.p99", relativeTo: apache, atMost: 0.15 },
    { key: "memory.restarted", relativeTo: apache, atMost: 0.4 },
    { key: "memory.peak", relativeTo: apache, atMost: 0.2 },
    { key: "restart", relativeTo: apache, atMost: 0.25 },
    { key: "ensemble.reads", relativeTo: apache, atLeast: 4 },
    { key: "ensemble.writes", relativeTo: apache, atLeast: 3 },
    { key: "ensemble.mixed", relativeTo: apache, atLeast: 3 },
    { key: "ensemble.memory", relativeTo: apache, atMost: 0.3 },
    { key: "reads", relativeTo: earlier, atLeast: 1 },
    { key: "writes", relativeTo: earlier, atLeast: 1 },
    { key: "ensemble.writes", relativeTo: earlier, atLeast: 1.25 },
    { key: "large.restart", relativeTo: earlier, atMost: 0.4 },
    { key: "large.restart", relativeTo: { key: "large.tenth.restart", per: 10 }, atMost: LINEAR },
    { key: "large.amplification", relativeTo: "none", appliesTo: "median", atMost: 3 },
    { key: "join.failed", relativeTo: "none", appliesTo: "median", atMost: 0 },
    { key: "observers.ofFollowers", relativeTo: { key: "observers.none" }, atMost: EQUAL },
    { key: "sessions.local", relativeTo: { key: "sessions.global" }, atLeast: 2 },
    { key: "changes.remove", relativeTo: apache, appliesTo: "median", atMost: 100 },
    { key: "changes.add", relativeTo: apache, appliesTo: "median", atMost: 100 },
    { key: "changes.handOver", relativeTo: apache, appliesTo: "median", atMost: 100 },
    { key: "failover.hung", relativeTo: apache, atMost: 0.3 },
    { key: "failover.client", relativeTo: { key: "failover.hung", of: "baseline" }, atMost: 0.6 },
    { key: "stability.elections", relativeTo: "none", atMost: 0 },
    { key: "stability.departures", relativeTo: "none", atMost: 0 },
    ...["storm", "ensemble.storm", "tls.storm"].map((key) => ({ key, relativeTo: apache, atMost: 0.8 })),
    { key: "connections.500.writes", relativeTo: apache, atLeast: 1 },
    { key: "sizes.102400.read", relativeTo: apache, atLeast: 1 },
    { key: "sessions.memory", relativeTo: apache, atMost: 1 },
    { key: "watches.ping", relativeTo: apache, atMost: 1 },
    { key: "start", relativeTo: apache, atMost: 0.5 },
    { key: "log.dump", relativeTo: apache, atMost: 0.33 },
    { key: "metrics.on", relativeTo: { key: "metrics.off" }, atLeast: 0.97 },
    { key: "metrics.scrape", relativeTo: "none", atMost: 20 },
    { key: "shell.get", relativeTo: apache, atMost: 0.2 },
    { key: "shell.copy", relativeTo: apache, atMost: 0.2 },
    { key: "shell.deleteall", relativeTo: apache, atMost: 0.2 },
    { key: "shell.start", relativeTo: { key: "shell.start.node" }, appliesTo: "median", atMost: 150 },
    { key: "shell.tree.large", relativeTo: { key: "shell.tree.small" }, atMost: BOUNDED },
    { key: "shell.find.large", relativeTo: { key: "shell.find.small" }, atMost: BOUNDED },
    { key: "recipes.lock", relativeTo: apache, atLeast: 1 },
    { key: "recipes.passedLock", relativeTo: apache, atLeast: 1 },
    { key: "recipes.queue", relativeTo: apache, atLeast: 1 },
    { key: "recipes.count", relativeTo: apache, atLeast: 1 },
    { key: "recipes.countAtOnce", relativeTo: apache, atLeast: 1 },
    { key: "recipes.cache", relativeTo: apache, atMost: 1 },
    { key: "recipes.cache.memory", relativeTo: apache, atMost: 1 },
    { key: "recipes.distant.lock", relativeTo: apache, atLeast: 1 },
    { key: "recipes.distant.passedLock", relativeTo: apache, atLeast: 1 },
    { key: "recipes.distant.queue", relativeTo: apache, atLeast: 1 },
    { key: "recipes.distant.count", relativeTo: apache, atLeast: 1 },
    { key: "recipes.distant.countAtOnce", relativeTo: apache, atLeast: 1 },
    { key: "recipes.distant.sharedCount", relativeTo: apache, atLeast: 1 },
    { key: "recipes.distant.cache", relativeTo: apache, atMost: 1 },
    { key: "http.reads", relativeTo: { key: "http.bare" }, atLeast: 0.6 },
    { key: "http.broadcast", relativeTo: { key: "http.bare.broadcast" }, appliesTo: "median", atMost: 100 },
    { key: "console.weight", relativeTo: "none", appliesTo: "median", atMost: 150 },
    { key: "console.usable", relativeTo: "none", appliesTo: "median", atMost: 1000 },
    { key: "console.frames", relativeTo: "none", appliesTo: "median", atLeast: 60 },
    { key: "grown.large.reads", relativeTo: { key: "grown.small.reads" }, atLeast: 0.8 },
    { key: "grown.large.writes", relativeTo: { key: "grown.small.writes" }, atLeast: 0.8 },
    { key: "scattered.large", relativeTo: { key: "scattered.small" }, atLeast: 0.8 },
    { key: `children.${children}`, relativeTo: { key: `children.${children / 10}`, per: 10 }, atMost: LINEAR },
    { key: `expiry.${sessions}.cpu`, relativeTo: { key: `expiry.${fewSessions}.cpu` }, atMost: LINEAR },
    { key: "reads", relativeTo: bare, atLeast: 0.6 },
    { key: "writes", relativeTo: bare, atLeast: 0.6 },
    { key: "mixed", relativeTo: bare, atLeast: 0.6 },
    { key: STALL, relativeTo: "none", atMost: 20 },
  ];
}
