import assert from "node:assert/strict";
import { test } from "node:test";
import * as recipes from "../index.ts";
import { BOUNDS, boundTexts } from "./cost/bounds.ts";
import { documentedCosts, unexplainedCosts } from "./cost/cost-checks.ts";
import { WORKLOADS } from "./cost/workloads.ts";
import { ENTRIES } from "./entries/index.ts";
import { WAIT_AFTER_KILL } from "./neighbours/killed-contender.ts";
import { findOmissions, readDeclarations } from "./public-api.ts";
import { NOTHING_TO_AGREE_ON, VERSION_CASES } from "./versions/index.ts";

const { declarations } = readDeclarations("recipes");

test("every recipe has an entry that lists its asynchronous methods and those of its handles", () => {
  const omissions = findOmissions(recipes, declarations, ENTRIES);
  assert.equal(omissions.length, 0, `add these to src/contract/entries:\n${omissions.join("\n")}`);
});

test("every entry has a busy task for the fault sweep", () => {
  const idle = ENTRIES.filter(({ busy }) => Object.keys(busy).length === 0).map(({ name }) => name);
  assert.deepEqual(idle, []);
});

test("every recipe states how long a killed contender may delay the others", () => {
  const names = new Set(ENTRIES.map(({ name }) => name.split(" ")[0]));
  assert.deepEqual(new Set(Object.keys(WAIT_AFTER_KILL)), names);
});

test("every recipe has a cost check", () => {
  const names = new Set(ENTRIES.map(({ name }) => name.split(" ")[0]));
  assert.deepEqual(new Set(Object.keys(WORKLOADS)), names);
});

test("every recipe has either a case with two versions, or a reason why its processes need not agree", () => {
  const names = new Set(ENTRIES.map(({ name }) => name.split(" ")[0]));
  const withCases = Object.keys(VERSION_CASES).filter((name) => VERSION_CASES[name]?.length);
  assert.deepEqual([...withCases, ...Object.keys(NOTHING_TO_AGREE_ON)].sort(), [...names].sort());
});

test("the docs explain every cost that may grow", () => {
  for (const [name, { grows = [] }] of Object.entries(WORKLOADS)) {
    const example = `For \`${name}\`, requests grow with the number of …, because …`;
    const unexplained = unexplainedCosts(documentedCosts(name), grows);
    assert.deepEqual(unexplained, [], `docs/recipes/index.md needs a list item such as "${example}"`);
  }
});

test("the docs state the bounds of every recipe's requests and bytes", () => {
  for (const name of Object.keys(WORKLOADS)) {
    assert.ok(name in BOUNDS, `add ${name} to BOUNDS`);
    for (const bound of boundTexts(name))
      assert.ok(documentedCosts(name).includes(bound), `the row of ${name} in docs/recipes/index.md lacks "${bound}"`);
  }
});

test("a recipe or function without an entry is detected", () => {
  for (const name of ["Semaphore", "transact"]) {
    const entries = ENTRIES.filter((entry) => !entry.name.startsWith(name));
    assert.ok(findOmissions(recipes, declarations, entries).includes(`${name} has no entry`));
  }
});

const NEW_MEMBERS: [className: string, member: string, omission: string | undefined][] = [
  ["Semaphore", "added(options?: WaitOptions): Promise<void>;", "Semaphore.added"],
  ["Semaphore", "added<T>(work: () => Promise<T>): AsyncGenerator<T>;", "Semaphore.added"],
  ["Semaphore", "readonly added: () => Promise<void>;", "Semaphore.added"],
  ["Lock", "added(): Promise<void>;", "Mutex.added"],
  ["QueueItem", "added(): Promise<void>;", "QueueItem.added"],
  ["OptimisticTransaction", "added(): Promise<void>;", "OptimisticTransaction.added"],
  ["Semaphore", "added(work: () => Promise<void>): void;", undefined],
  ["Semaphore", "protected added(): Promise<void>;", undefined],
];

for (const [className, member, omission] of NEW_MEMBERS) {
  test(`a new member of ${className} ${omission === undefined ? "need not" : "must"} be listed: ${member}`, () => {
    const changed = declarations.replace(
      new RegExp(`(class|interface) ${className}\\b.*?^(?=\\}$)`, "ms"),
      `$&    ${member}\n`,
    );
    assert.notEqual(changed, declarations);
    const omissions = findOmissions(recipes, changed, ENTRIES).filter((text) => text.includes(".added"));
    if (omission === undefined) assert.deepEqual(omissions, []);
    else assert.ok(omissions.includes(`${omission} is not listed`), omissions.join());
  });
}
