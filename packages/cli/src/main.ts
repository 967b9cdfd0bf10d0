// The entry point that bin/vivarium.js loads.

import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { runProcess } from "./run-process.ts";

const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as {
  version: string;
};

await runProcess({ version, program: fileURLToPath(new URL("../bin/vivarium.js", import.meta.url)) });
