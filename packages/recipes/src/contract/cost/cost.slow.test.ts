import { ONE_ENTRY_PER_RECIPE } from "../entries/index.ts";
import { defineCostTests } from "./cost-checks.ts";

for (const entry of ONE_ENTRY_PER_RECIPE) defineCostTests(entry);
