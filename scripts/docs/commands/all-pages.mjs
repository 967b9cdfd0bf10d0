// `npm run docs -- --commands`: runs the commands on each documentation page against a separate server. Each command
// must succeed and print the output shown on the page. Skipped commands are listed with the reason from fixtures.mjs.
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { needPrograms } from "../../../tests/interop/lib/command.mjs";
import { root } from "../../setup.mjs";
import { allPages, read, withoutBlocks } from "../pages.mjs";
import { everywhere, scenes } from "./scenes.mjs";
import { commandsOf } from "./shown.mjs";
import { newStage } from "./stage.mjs";
import { patternOf } from "./terminal.mjs";

const NAMED = /`(?:npx )?(vivarium|npm run) (\w[\w-]*)( [a-z][a-z-]*(?= ))?([^`]*)`/g;

/** Creates a sandbox with a running server, and a terminal in which the page's preconditions hold. */
async function setScene(t, { before = ":", given = ":" }) {
  const stage = await newStage(t);
  writeFileSync(join(stage.folder, ".curlrc"), "silent\nshow-error\nfail-with-body\n");
  const terminal = stage.newTerminal();
  await terminal.type(stage.here(before));
  const output = /^(?=.*serving clients)(?=.*gateway: listening)(?=.*admin server)/s;
  await stage.newTerminal().type("vivarium server zoo.cfg &", { output });
  await terminal.type(stage.here(given));
  return { ...stage, terminal };
}

async function perform(t, scene, { command, output, when = /^/, as = "$&", until, apart, code }) {
  const stage = apart ? await newStage(t) : scene;
  const typed = stage.here(command.replace(when, as));
  if (until === undefined) {
    const printed = await stage.terminal.type(typed, { code });
    if (output !== undefined)
      assert.ok(patternOf(output).test(printed), `Expected the output on the page:\n${output}\nActual output:\n${printed.slice(-2000)}`);
    return;
  }
  const terminal = stage.newTerminal();
  t.after(() => terminal.close());
  await terminal.type(`${typed} &`, { output: until });
}

await needPrograms(["curl", "nc", "openssl"], ["curl", "netcat-openbsd", "openssl"]);

const words = process.argv.slice(2);
const pages = allPages().filter((page) => words.length === 0 || words.some((word) => page.includes(word)));
assert.notEqual(pages.length, 0, `No page matches ${words.join(" ")}.`);

for (const page of pages) {
  const { testedBy, rules = [], ...setting } = scenes[page] ?? {};
  assert.ok(testedBy === undefined || existsSync(join(root, testedBy)), `${page}: ${testedBy} does not exist`);
  const steps = commandsOf(read(page))
    .filter(({ isIndented }) => testedBy === undefined || isIndented)
    .map((shown) => ({ ...shown, ...[...rules, ...everywhere].find(({ when }) => when.test(shown.command)) }));
  if (steps.length === 0) continue;
  test(page, async (t) => {
    const scene = steps.every(({ not }) => not) ? undefined : await setScene(t, setting);
    for (const step of steps) await t.test(step.command, { skip: step.not }, (t) => perform(t, scene, step));
  });
}

test("commands mentioned in text and tables exist, and their --help lists the options used", async (t) => {
  const terminal = (await newStage(t)).newTerminal();
  const { scripts } = JSON.parse(read("package.json"));
  const verbs = await terminal.type("vivarium help");
  const helps = new Map();
  const unknown = [];
  for (const page of pages) {
    for (const [named, program, name, part = "", rest] of withoutBlocks(read(page)).matchAll(NAMED)) {
      const isVerb = program === "vivarium";
      const exists = isVerb ? new RegExp(`(vivarium |\\|)${name}\\b`).test(verbs) : name in scripts;
      if (!exists) unknown.push(`${page}: ${named}`);
      const ask = `(cd "$CHECKOUT"; ${isVerb ? `vivarium ${name}${part}` : scripts[name]} --help)`;
      for (const [option] of exists ? rest.matchAll(/--\w[\w-]*/g) : []) {
        if (!helps.has(ask)) helps.set(ask, await terminal.type(ask));
        if (option !== "--help" && !helps.get(ask).includes(option)) unknown.push(`${page}: ${option} in ${named}`);
      }
    }
  }
  assert.deepEqual(unknown, []);
});
