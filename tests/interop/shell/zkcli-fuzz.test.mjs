// Runs random scripts in Apache's zkCli and in `vivarium shell`, each on two ensembles with the same initial state. Each
// line must make the same changes to the trees and the memberships. The scripts must end at the same line, and both
// succeed or both fail. `SEED` repeats a run.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { SeededRandom } from "@vivarium/core/runtime";
import { RandomChoices } from "@vivarium/test-support/random-choices";
import { runShell } from "../../../packages/cli/src/shell/run-shell.ts";
import { Sink } from "../../../packages/cli/src/shell/testing/run-script.ts";
import { javaArgs } from "../lib/src/apache.ts";
import { interopDir, repoDir } from "../lib/src/paths.ts";
import { assertNoProblems, long, temporaryDir } from "../lib/src/suite.ts";
import { startFuzzedEnsemble } from "./fuzzed-ensemble.mjs";
import { knownDifferences } from "./known-differences.mjs";
import { randomScript } from "./random-scripts.mjs";

/**
 * @typedef {import("./random-scripts.mjs").Script} Script
 * @typedef {(args: string[], nextInput: (message: string) => string) => Promise<{code: number, message: string}>} Shell
 *   Runs a shell. Whenever the shell waits for input, it calls `nextInput` with its new messages. "" ends the input.
 * @typedef {{changes: string[], message: string, endsScript: boolean, succeeded?: boolean}} Effect
 *   The effect of a line. `succeeded` comes from the exit code, so only the last line has it.
 */

const SCRIPT_COUNT = long ? 5_000 : 250;
const seed = Number(process.env.SEED ?? randomInt(2 ** 31));

const linesOf = (...lines) => lines.map((line) => ({ words: line.split(" "), input: `${line}\n` }));
/** @type {Script[]} cases that most runs would not generate */
const RARE_SCRIPTS = [
  { lines: linesOf("addWatch -m 'PERSISTENT'/a") },
  ...["127.0.0.1:1", "host.invalid", "127.0.0.1:"].map((hosts) => ({
    lines: linesOf(`connect ${hosts}`, "delete /q"),
    options: ["-timeout", "500"],
  })),
];

/**
 * Starts the JVM, and returns a function that runs zkCli in it once.
 * @returns {Promise<Shell>}
 */
async function startZkCli(t) {
  const source = join(interopDir, "java", "src", "ZkCliRunner.java");
  const args = await javaArgs(source, [], {
    logLevel: "off",
    properties: { "file.encoding": "UTF-8", "zookeeper.sasl.client": false },
  });
  // Without JLine, zkCli reads from System.in.
  const java = spawn(
    "java",
    args.map((arg) => arg.replace(/[^:]*jline[^:]*:?/g, "")),
    { stdio: ["pipe", "pipe", "inherit"] },
  );
  t.after(() => java.kill());
  const responses = createInterface({ input: java.stdout })[Symbol.asyncIterator]();
  return async (args, nextInput) => {
    for (let request = args; ;) {
      java.stdin.write(`${request.map(encodeURIComponent).join(",")}\n`);
      const { value: message, done } = await responses.next();
      assert.ok(!done, "the JVM has exited");
      if (!message.startsWith("input")) return { code: Number.parseInt(message, 10), message };
      request = [nextInput(message)];
    }
  };
}

/** @type {Shell} */
async function ownShell(args, nextInput) {
  const errors = new Sink();
  // A stream would read ahead. This iterator runs only when the shell has finished the previous line.
  const input = Object.assign(new Readable(), {
    async *[Symbol.asyncIterator]() {
      for (let text = nextInput(""); text !== ""; text = nextInput(takeMessages())) yield text;
    },
  });
  function takeMessages() {
    const { text } = errors;
    errors.text = "";
    return text;
  }
  const code = await runShell({ args, input, output: new Sink(), errors });
  return { code, message: takeMessages() };
}

function changesBetween(before, after) {
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((key) => before.get(key) !== after.get(key))
    .map((key) => `${key.replace(/\d{10}$/, "<sequence>")} ${after.get(key) ?? `deleted ${before.get(key)}`}`);
}

/**
 * Starts two ensembles, and returns a function that runs a script, reports the effect of each line that ran, and undoes
 * the changes.
 *
 * @param {Shell} shell
 * @returns {Promise<(script: Script, file: string) => Promise<Effect[]>>}
 */
async function startRunner(t, shell) {
  const ensembles = await Promise.all([startFuzzedEnsemble(t), startFuzzedEnsemble(t)]);
  const initialStates = ensembles.map(({ readState }) => readState());
  return async ({ lines, chroot = "", options = [] }, file) => {
    const needsProxy = lines.some(({ words }) => words[0] === "reconfig");
    const fill = (text) =>
      text
        .replace(/\{(\d)\}/g, (_, at) => ensembles[at][needsProxy ? "proxyAddress" : "address"])
        .replaceAll("{file}", file);
    const states = [...initialStates];
    const takeChanges = () =>
      ensembles.flatMap(({ readState }, at) => {
        const before = states[at];
        states[at] = readState();
        return changesBetween(before, states[at]).map((change) => `{${at}}${change}`);
      });
    /** @type {Effect[]} */
    const effects = [];
    let started = 0;
    const command = lines[0].input === undefined ? lines[0].words : [];
    const { code, message } = await shell(["-server", `{0}${chroot}`, ...options, ...command].map(fill), (message) => {
      if (started > 0) effects.push({ changes: takeChanges(), message, endsScript: false });
      return fill(lines[started++]?.input ?? "");
    });
    const last = started > lines.length ? effects.pop() : { changes: [], message: "" };
    effects.push({
      changes: [...last.changes, ...takeChanges()],
      message: last.message + message,
      endsScript: command.length === 0 && started <= lines.length,
      succeeded: code === 0,
    });
    await Promise.all(
      ensembles.filter((_, at) => !isDeepStrictEqual(states[at], initialStates[at])).map(({ reset }) => reset()),
    );
    return effects;
  };
}

/** Removes the changes that result from the end of a session: the loss of an ephemeral node, and its quota usage. */
const withoutCleanup = (effect) => ({
  ...effect,
  changes: effect.changes.filter((change) => !/ deleted ephemeral |\/zookeeper_stats \["/.test(change)),
});

/**
 * Compares the lines in order, for as long as both shells have the same state.
 *
 * @param {Script} script
 * @param {Effect[]} apacheEffects
 * @param {Effect[]} ownEffects
 * @returns {Generator<{verdict: string} | {problem: object}>}
 */
function* compare({ lines }, apacheEffects, ownEffects) {
  const nameAt = (at) => lineRunAt(lines, at).words[0];
  const connectsAt = (at) => nameAt(at) === "connect" && lineRunAt(lines, at).words.length > 1;
  for (const [at, line] of lines.entries()) {
    const [apache, own] = [apacheEffects[at], ownEffects[at]];
    const hasEqualState = apache.endsScript === own.endsScript && isDeepStrictEqual(apache.changes, own.changes);
    if (hasEqualState && apache.succeeded === own.succeeded) {
      yield { verdict: `Equal, ${own.changes.length > 0 ? "with" : "without"} changes` };
    } else {
      const { words } = lineRunAt(lines, at);
      const earlier = ownEffects.slice(0, at).map(({ message }, at) => ({ name: nameAt(at), message }));
      const context = {
        line,
        name: words[0],
        words,
        apache: withoutCleanup(apache),
        own: withoutCleanup(own),
        earlier,
        isOnlyExitCode: hasEqualState,
      };
      const changesMore = context.own.changes.some((change) => !apache.changes.includes(change));
      // Where zkCli has exited, nothing may change until the script connects to an address again.
      const nextConnect = lines.findIndex((_, next) => next > at && connectsAt(next));
      const rest = ownEffects.slice(at + 1, nextConnect === -1 ? undefined : nextConnect);
      const runsOn = apache.endsScript && !own.endsScript;
      const changesLater = runsOn && (words[0] !== "connect" || rest.some(({ changes }) => changes.length > 0));
      const stopsEarly = own.endsScript && !apache.endsScript;
      const known = knownDifferences.find(
        ({ matches, changesOtherNodes = false, endsScript = false }) =>
          (!changesMore || changesOtherNodes) && !changesLater && (!stopsEarly || endsScript) && matches(context),
      );
      yield known ? { verdict: known.title } : { problem: { line, changesMore, changesLater, apache, own } };
    }
    if (!hasEqualState || own.endsScript) return;
  }
}

/** Returns the line at an index or, for `redo`, the line that it repeats. zkCli numbers all lines that are not empty. */
function lineRunAt(lines, at) {
  const [, number] = /^\W*redo\W*\s["']?\+?(\d+)(?![.\dx])/.exec(lines[at].input ?? "") ?? [];
  const numbered = [...lines.keys()].filter((earlier) => earlier < at && /[^\r\n]/.test(lines[earlier].input));
  return numbered[Number(number)] === undefined ? lines[at] : lineRunAt(lines, numbered[Number(number)]);
}

test(`${SCRIPT_COUNT} random scripts have the same effect as in zkCli (SEED=${seed})`, async (t) => {
  const [runInZkCli, runInOwn] = await Promise.all([startRunner(t, await startZkCli(t)), startRunner(t, ownShell)]);
  const file = join(temporaryDir(), "members.cfg");
  const random = new RandomChoices(new SeededRandom(seed));
  const problems = [];
  const counts = new Map();
  for (const script of [...RARE_SCRIPTS, ...random.list(SCRIPT_COUNT, () => randomScript(random))]) {
    writeFileSync(file, script.file ?? "");
    const [apache, own] = await Promise.all([runInZkCli(script, file), runInOwn(script, file)]);
    for (const result of compare(script, apache, own)) {
      if ("verdict" in result) counts.set(result.verdict, (counts.get(result.verdict) ?? 0) + 1);
      else {
        const lines = script.lines.map(({ words, input }) => input ?? words);
        problems.push(JSON.stringify({ ...result.problem, script: { ...script, lines } }));
      }
    }
  }
  for (const [verdict, count] of counts) t.diagnostic(`${verdict}: ${count} lines`);
  assertNoProblems(problems);
});

test("compatibility.md lists every known difference", () => {
  const page = readFileSync(join(repoDir, "docs", "reference", "compatibility.md"), "utf8");
  assertNoProblems(knownDifferences.map(({ title }) => title).filter((title) => !page.includes(`| ${title} |`)));
});
