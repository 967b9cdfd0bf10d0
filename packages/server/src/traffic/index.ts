/** What looks at single requests: rates, the busiest paths and clients, bytes by namespace, spans. */
export type { RequestSpan } from "./spans.ts";
export type { Top, TopRow } from "./top-sample.ts";
export { Traffic } from "./traffic.ts";
