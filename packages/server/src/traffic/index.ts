/** Per-request features: the busiest paths and clients, per-namespace metrics and tracing. */
export type { RequestSpan } from "./spans.ts";
export type { Top, TopRow } from "./top-sample.ts";
export { Traffic } from "./traffic.ts";
