// The long-lived client process; see `Load`. A failed step ends it as an unhandled rejection.

import { createInterface } from "node:readline";
import { importMutant } from "@vivarium/test-support/mutants";

// For example, MaxListenersExceededWarning.
process.on("warning", (warning) => {
  throw warning;
});

const { edits, ...options } = JSON.parse(process.argv[2]);
const url = new URL("./client-steps.mjs", import.meta.url);
/** @type {typeof import("./client-steps.mjs")} */
const { createSteps } = await (edits.length === 0 ? import("./client-steps.mjs") : importMutant(url, edits));
const steps = await createSteps(options);

createInterface(process.stdin)
  .on("line", async (name) => {
    await steps[name]();
    console.log(name);
  })
  .on("close", () => process.exit());
