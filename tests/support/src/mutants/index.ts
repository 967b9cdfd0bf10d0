/** Mutants: copies of the code with a deliberate bug, which show that a test can find that bug. */
export { applyEdits, type Edit, editProblems } from "./edits.ts";
export { importMutant } from "./import-mutant.ts";
export { withoutRules, ZAB_RULES, type ZabRule } from "./zab-rules.ts";
