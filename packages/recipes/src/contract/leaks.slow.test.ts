import process from "node:process";
import { defineTests } from "./checks/index.ts";
import { leakCheck } from "./checks/leaks.ts";
import { ENTRIES } from "./entries/index.ts";

// Capturing the stacks of expected errors, such as NoNodeError, would take a large share of the time.
Error.stackTraceLimit = 0;

const uses = Number(process.env["CONTRACT_USES"] ?? 10_000);

for (const entry of ENTRIES) defineTests(entry, [leakCheck(uses)]);
