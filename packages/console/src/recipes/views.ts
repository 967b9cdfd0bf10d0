/** Names for the parts of the response to `GET /v1/recipes`. The gateway recognizes the layouts. */
import type { Responses } from "@vivarium/gateway/responses";

type RecipeView = NonNullable<Responses["recipes"]["recipe"]>;

export type ServiceView = Extract<RecipeView, { type: "service" }>;
export type ContendersView = Extract<RecipeView, { contenders: unknown }>;
export type GroupView = Extract<RecipeView, { type: "group" }>;
export type QueueView = Extract<RecipeView, { type: "queue" }>;

export type NodeSummary = GroupView["members"][number];
export type Instance = NonNullable<ServiceView["instances"][number]["instance"]>;

export const ITEM_STATES = ["waiting", "delayed", "running", "dead"] as const;
export type ItemState = (typeof ITEM_STATES)[number];

type ItemIn<State extends ItemState> = QueueView[State]["items"][number];
/** An item in any state. Only delayed items have a due time, only running ones a consumer, and only dead ones an error. */
export type Item = ItemIn<"waiting"> & Partial<ItemIn<"delayed"> & ItemIn<"running"> & ItemIn<"dead">>;
