import assert from "node:assert/strict";
import type { ZooKeeper } from "../index.ts";
import type { ContractCase } from "./contract.ts";

type Example = (servers: string, print: (line: string) => void) => Promise<unknown>;

const examples: { file: string; name: string; result: unknown }[] = [
  { file: "configuration", name: "configuration", result: [10, 11, 12] },
  { file: "linearizable-read", name: "linearizableRead", result: ["v1", "v2", "v3"] },
  { file: "list-children", name: "listChildren", result: [1, 2, 3, 4, 5, 6, 7].map((number) => `order-${number}`) },
  { file: "presence", name: "presence", result: ["ada grace", "grace"] },
  { file: "work-queue", name: "workQueue", result: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9] },
  { file: "write-resolution", name: "writeResolution", result: ["order-0000000000"] },
  { file: "leader-election", name: "leaderElection", result: ["ada", "grace", "linus"] },
  { file: "watch-replay", name: "watchReplay", result: ["/orders/2", "/orders/3"] },
  { file: "watch-subtree", name: "watchSubtree", result: ["/shop", "/shop/fruit", "/shop/fruit/apple"] },
];

async function load<Module>(file: string): Promise<Module> {
  return (await import(new URL(`../../../../examples/${file}.mjs`, import.meta.url).href)) as Module;
}

/** Wraps a client so that `hook` runs before the next call of `delete`. */
function withHookBeforeDelete(zk: ZooKeeper, hook: () => Promise<unknown>): ZooKeeper {
  let isFirst = true;
  return new Proxy(zk, {
    get: (_, name) => {
      const value = Reflect.get(zk, name, zk);
      if (typeof value !== "function") return value;
      return async (...args: unknown[]) => {
        if (name === "delete" && isFirst) {
          isFirst = false;
          await hook();
        }
        return value.apply(zk, args);
      };
    },
  });
}

const raceCases: ContractCase[] = [
  {
    name: "the presence example joins even if its old node is deleted concurrently",
    run: async ({ zk, connect }) => {
      const { join } = await load<{ join: (zk: ZooKeeper, ...args: string[]) => Promise<void> }>("presence");
      const oldClient = await connect();
      await join(oldClient, "/group", "ada", "old");
      await join(
        withHookBeforeDelete(zk, () => oldClient.close()),
        "/group",
        "ada",
        "new",
      );
      assert.equal((await zk.getData("/group/ada")).data?.toString(), "new");
    },
  },
];

const runCases: ContractCase[] = examples.map(({ file, name, result }) => ({
  name: `the example ${file} runs`,
  run: async ({ connectString }) => {
    const module = await load<Record<string, Example>>(file);
    const example = module[name];
    assert.ok(example, `${file}.mjs does not export ${name}`);
    const actual = await example(connectString, () => undefined);
    assert.deepEqual(Array.isArray(actual) ? actual.sort((a, b) => (a < b ? -1 : 1)) : actual, result);
  },
}));

/** Client contract tests that check that the programs under examples/ work as described. See contract.ts. */
export const exampleCases: ContractCase[] = [...runCases, ...raceCases];
