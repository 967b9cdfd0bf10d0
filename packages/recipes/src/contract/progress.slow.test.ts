import { defineTests } from "./checks/index.ts";
import { PROGRESS_CHECKS } from "./checks/progress.ts";
import { ENTRIES } from "./entries/index.ts";

// The variants of a recipe share its load, so one entry of each recipe is enough.
const byRecipe = new Map(ENTRIES.toReversed().map((entry) => [entry.name.split(" ")[0], entry]));
for (const entry of byRecipe.values()) defineTests(entry, PROGRESS_CHECKS);
