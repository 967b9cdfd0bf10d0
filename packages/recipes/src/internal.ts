/** What the gateway needs for the console's views of recipes. It is not public API and may change in any release. */

export { mapKeyOf } from "./core/hash.ts";
export { findRecipes } from "./inspection/find-recipes.ts";
export { inspectNode, type RecipeView } from "./inspection/inspect-node.ts";
export type { NodeSummary } from "./inspection/inspection.ts";
export { inspectFoundLocks } from "./inspection/lock-report.ts";
export { redriveDeadLetter } from "./inspection/redrive.ts";
export { DEAD_LETTER_NAME } from "./queues/dead-letters.ts";
