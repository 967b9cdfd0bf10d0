import type { Scale } from "./part.ts";
import { STALL } from "./with-server.ts";

/** The reference with which a candidate's metric is compared. */
export type Over =
  | { readonly role: "theirs" | "bare" }
  /** Another metric of the candidate. The ratio is divided by `per` if the two workloads differ in size. */
  | { readonly key: string; readonly per?: number }
  /** No reference: the worst value is checked, or the median if `appliesTo` is "median". */
  | "nothing";

export interface Goal {
  readonly key: string;
  readonly over: Over;
  /** Whether the limit applies to the ratio or to the candidate's median. Default: the ratio. */
  readonly judges?: "ratio" | "median";
  readonly atLeast?: number;
  readonly atMost?: number;
}

const apache = { role: "theirs" } as const;
const bare = { role: "bare" } as const;
/** Tolerance for linear scaling: the cost per item may grow by this factor. */
const LINEAR = 1.3;
/** Allowed memory growth for ten times the work. The garbage collector grows the heap in a longer run. */
const BOUNDED = 2;
/** Tolerance for equal values. It covers pings, which are sent regardless of the writes. */
const EQUAL = 1.01;

/** Returns the performance goals. Most are ratios between two results of the same run. */
export function goalsOf({ children, sessions }: Scale): readonly Goal[] {
  const fewSessions = Math.floor(sessions / 8);
  return [
    { key: "reads", over: apache, atLeast: 5 },
    { key: "reads.p99", over: apache, atMost: 0.5 },
    { key: "writes", over: apache, atLeast: 2.5 },
    { key: "writes.p99", over: apache, atMost: 0.5 },
    { key: "mixed", over: apache, atLeast: 4 },
    { key: "mixed.read.p99", over: apache, atMost: 0.5 },
    { key: "mixed.write.p99", over: apache, atMost: 0.5 },
    { key: "sequential.read", over: apache, atMost: 0.4 },
    { key: "sequential.write", over: apache, atMost: 0.85 },
    { key: "tls.reads", over: apache, atLeast: 2.5 },
    { key: "tls.writes", over: apache, atLeast: 2.5 },
    { key: "tls.opened", over: apache, atLeast: 1 },
    { key: "tls.memory", over: apache, atMost: 0.5 },
    { key: "creates", over: apache, atLeast: 3 },
    { key: "creates.p99", over: apache, atMost: 0.15 },
    { key: "memory.restarted", over: apache, atMost: 0.4 },
    { key: "memory.peak", over: apache, atMost: 0.2 },
    { key: "restart", over: apache, atMost: 0.25 },
    { key: "ensemble.reads", over: apache, atLeast: 4 },
    { key: "ensemble.writes", over: apache, atLeast: 3 },
    { key: "ensemble.mixed", over: apache, atLeast: 3 },
    { key: "ensemble.memory", over: apache, atMost: 0.3 },
    { key: "observers.ofFollowers", over: { key: "observers.none" }, atMost: EQUAL },
    { key: "sessions.local", over: { key: "sessions.global" }, atLeast: 2 },
    { key: "changes.remove", over: apache, judges: "median", atMost: 100 },
    { key: "changes.add", over: apache, judges: "median", atMost: 100 },
    { key: "changes.handOver", over: apache, judges: "median", atMost: 100 },
    { key: "failover.phi", over: { key: "failover.usual" }, atMost: 0.7 },
    { key: "failover.phi", over: { key: "failover.shortest" }, atMost: 0.7 },
    { key: "failover.phi", over: { key: "failover.careful" }, atMost: 0.7 },
    { key: "start", over: apache, atMost: 0.5 },
    { key: "log.dump", over: apache, atMost: 0.33 },
    { key: "metrics.on", over: { key: "metrics.off" }, atLeast: 0.97 },
    { key: "metrics.scrape", over: "nothing", atMost: 20 },
    { key: "shell.get", over: apache, atMost: 0.2 },
    { key: "shell.copy", over: apache, atMost: 0.2 },
    { key: "shell.deleteall", over: apache, atMost: 0.2 },
    { key: "shell.start", over: { key: "shell.start.node" }, judges: "median", atMost: 150 },
    { key: "shell.tree.large", over: { key: "shell.tree.small" }, atMost: BOUNDED },
    { key: "shell.find.large", over: { key: "shell.find.small" }, atMost: BOUNDED },
    { key: "recipes.lock", over: apache, atLeast: 1 },
    { key: "recipes.passedLock", over: apache, atLeast: 1 },
    { key: "recipes.queue", over: apache, atLeast: 1 },
    { key: "recipes.count", over: apache, atLeast: 1 },
    { key: "recipes.countAtOnce", over: apache, atLeast: 1 },
    { key: "recipes.cache", over: apache, atMost: 1 },
    { key: "recipes.cache.memory", over: apache, atMost: 1 },
    { key: "http.reads", over: { key: "http.bare" }, atLeast: 0.6 },
    { key: "http.told", over: { key: "http.bare.told" }, judges: "median", atMost: 100 },
    { key: "console.weight", over: "nothing", judges: "median", atMost: 150 },
    { key: "console.usable", over: "nothing", judges: "median", atMost: 1000 },
    { key: "console.frames", over: "nothing", judges: "median", atLeast: 60 },
    { key: "grown.large.reads", over: { key: "grown.small.reads" }, atLeast: 0.8 },
    { key: "grown.large.writes", over: { key: "grown.small.writes" }, atLeast: 0.8 },
    { key: "scattered.large", over: { key: "scattered.small" }, atLeast: 0.8 },
    { key: `children.${children}`, over: { key: `children.${children / 10}`, per: 10 }, atMost: LINEAR },
    { key: `expiry.${sessions}.cpu`, over: { key: `expiry.${fewSessions}.cpu` }, atMost: LINEAR },
    { key: "reads", over: bare, atLeast: 0.6 },
    { key: "writes", over: bare, atLeast: 0.6 },
    { key: "mixed", over: bare, atLeast: 0.6 },
    { key: STALL, over: "nothing", atMost: 20 },
  ];
}
