import process from "node:process";
import { ENTRIES } from "./entries/index.ts";
import { PLAIN_CLIENT } from "./sweep/plain-writes.ts";
import { defineSweep } from "./sweep/sweep.ts";

// Capturing the stacks of expected errors would take a large share of the time. A selected test keeps them.
if (process.env["CONTRACT"] === undefined) Error.stackTraceLimit = 0;

for (const entry of [PLAIN_CLIENT, ...ENTRIES]) defineSweep(entry);
