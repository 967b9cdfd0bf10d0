import { z } from "zod";
import { dataShape, StatSchema } from "../node-json.ts";
import type { JsonOf } from "../reply.ts";

export const NodeEventSchema = z.object({
  type: z
    .enum(["ready", "created", "dataChanged", "childrenChanged", "deleted", "gap"])
    .describe("A stream starts with ready. After a gap, events were missed: read the nodes again."),
  path: z.string(),
  zxid: z
    .int()
    .optional()
    .describe(
      "The transaction that made the change. Omitted if unknown, as on servers before 3.9. The node is read after the change, so its data is from a later write if stat.mzxid is greater.",
    ),
  stat: StatSchema.optional(),
  ...dataShape,
});

/**
 * The JSON of an event. It has the Stat and data of its znode if the gateway could read them. Only the `ready` event of a
 * stream for several znodes has no path.
 */
export type NodeEvent = JsonOf<typeof NodeEventSchema>;
