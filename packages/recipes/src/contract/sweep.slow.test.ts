import process from "node:process";
import { defineSweep, SWEPT_ENTRIES } from "./sweep/index.ts";

// Capturing the stacks of expected errors would take a large share of the time. A selected test keeps them.
if (process.env["CONTRACT"] === undefined) Error.stackTraceLimit = 0;

for (const entry of SWEPT_ENTRIES) defineSweep(entry);
