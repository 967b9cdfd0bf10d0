import type { CountName } from "./counts.ts";

export type MetricName = "heap" | "buffers" | "copied" | CountName;
export type MetricValues = Readonly<Record<MetricName, number>>;

export interface Metric {
  readonly name: MetricName;
  readonly about: string;
  /** The value is reported per this many requests. */
  readonly per: 1 | 1000;
  /** The allowed excess as a fraction of the budget. It covers run-to-run variation. */
  readonly tolerance: number;
  /** An absolute excess that is always allowed. */
  readonly slack?: number;
}

/**
 * The heap excess per request that is always allowed. It is smaller than V8's smallest object, so JIT variation passes
 * but one extra object per request fails.
 */
const HEAP_SLACK_BYTES = 8;

/** The metrics that make up the cost of a request. Lower is better for all of them. */
export const metrics: readonly Metric[] = [
  { name: "heap", about: "bytes allocated on the JavaScript heap", per: 1, tolerance: 0.02, slack: HEAP_SLACK_BYTES },
  { name: "buffers", about: "bytes of ArrayBuffers allocated", per: 1, tolerance: 0.05 },
  { name: "copied", about: "bytes copied", per: 1, tolerance: 0 },
  { name: "socketBytes", about: "bytes written to sockets", per: 1, tolerance: 0 },
  { name: "diskBytes", about: "bytes written to disk", per: 1, tolerance: 0 },
  { name: "socketWrites", about: "writes to sockets", per: 1000, tolerance: 0 },
  { name: "diskWrites", about: "writes to disk", per: 1000, tolerance: 0 },
  { name: "diskSyncs", about: "disk syncs", per: 1000, tolerance: 0 },
  { name: "timers", about: "timers set", per: 1000, tolerance: 0 },
  { name: "deferred", about: "callbacks deferred to a later event-loop turn", per: 1000, tolerance: 0 },
  { name: "turns", about: "event-loop turns until all responses are sent", per: 1000, tolerance: 0 },
];
