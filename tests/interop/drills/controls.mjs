// Keeps the outcome of each drill on Apache. It can change only with a file of the interop tests, one of which names
// Apache's version, or with the code in tests/support that runs the servers.

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { deserialize, serialize } from "node:v8";

/** @import { Outcome } from "./judge.mjs" */

const IGNORED = [".cache", "dist", "node_modules", "__pycache__", "README.md"];

function filesIn(folder) {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => !IGNORED.includes(name))
    .flatMap((entry) => (entry.isDirectory() ? filesIn(join(folder, entry.name)) : join(folder, entry.name)));
}

const hashOf = (data) => createHash("sha256").update(data).digest("hex").slice(0, 16);

export class Controls {
  #folder;

  /** @param {string} testsDir the folder of the interop tests. The outcomes are stored in its `.cache`. */
  constructor(testsDir) {
    const sources = [testsDir, join(testsDir, "..", "support", "src", "processes")].flatMap(filesIn);
    const files = sources.map((file) => `${relative(testsDir, file)} ${hashOf(readFileSync(file))}`);
    this.#folder = join(testsDir, ".cache", "drill-controls", hashOf(files.sort().join("\n")));
  }

  /** @returns {Outcome | undefined} the outcome that was stored with the current tests */
  get(drillName) {
    const file = join(this.#folder, hashOf(drillName));
    return existsSync(file) ? deserialize(readFileSync(file)) : undefined;
  }

  /**
   * @param {string} drillName
   * @param {Outcome} outcome
   */
  set(drillName, outcome) {
    const file = join(this.#folder, hashOf(drillName));
    mkdirSync(this.#folder, { recursive: true });
    writeFileSync(`${file}.tmp`, serialize(outcome), { flush: true });
    renameSync(`${file}.tmp`, file);
  }
}
