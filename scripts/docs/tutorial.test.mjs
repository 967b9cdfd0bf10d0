import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { root } from "../setup.mjs";
import { commandsOf } from "./commands/page-commands.mjs";
import { createSandbox } from "./commands/sandbox.mjs";
import { patternOf } from "./commands/terminal.mjs";
import { read } from "./pages.mjs";

test("each command of the tutorial prints what the page shows", { skip: process.platform === "win32" }, async (t) => {
  const { folder, localize, newTerminal } = await createSandbox(t);
  const programs = join("examples", "tutorial");
  mkdirSync(join(folder, programs), { recursive: true });
  for (const name of readdirSync(join(root, programs)))
    writeFileSync(join(folder, programs, name), localize(read(join(programs, name))));

  const [start, ...steps] = commandsOf(read("docs/guide/tutorial.md"));
  assert.equal(start.command, "npm start");
  assert.ok(steps.length > 15);
  // Start the server directly. `npm start` would rebuild while other tests are running the build output.
  await newTerminal().run(localize("vivarium server --port 2181 &"), { output: patternOf(localize(start.output)) });

  const terminal = newTerminal();
  for (const { command, output } of steps)
    await terminal.run(localize(command), { output: patternOf(localize(output)) });
});
