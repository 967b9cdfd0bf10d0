import { defineTests } from "./checks/index.ts";
import { PROGRESS_CHECKS } from "./checks/progress.ts";
import { ONE_ENTRY_PER_RECIPE } from "./entries/index.ts";

for (const entry of ONE_ENTRY_PER_RECIPE) defineTests(entry, PROGRESS_CHECKS);
