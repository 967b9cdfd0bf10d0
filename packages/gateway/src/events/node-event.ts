import type { NodeResponse } from "../node-json.ts";
import type { JsonOf } from "../reply.ts";

/** The JSON of an event. It has the Stat and data of its znode if the gateway could read them. */
export interface NodeEvent extends Partial<JsonOf<typeof NodeResponse>> {
  readonly type: "ready" | "created" | "dataChanged" | "childrenChanged" | "deleted" | "gap";
  /** Only the `ready` event of a stream for several znodes has no path. */
  readonly path: string;
}
