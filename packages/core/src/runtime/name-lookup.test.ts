import assert from "node:assert/strict";
import type { LookupAddress } from "node:dns";
import { test } from "node:test";
import { NameLookup } from "./name-lookup.ts";

const resolvedTo = (address: string): LookupAddress[] => [{ address, family: 4 }];
const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** Creates a NameLookup whose resolver returns these results in order and then repeats the last one. */
function lookupReturning(...results: (LookupAddress[] | Error | "nothing")[]) {
  const queries: string[] = [];
  const resolver = (host: string): Promise<LookupAddress[]> => {
    queries.push(host);
    const result = results.length > 1 ? results.shift() : results[0];
    if (result === "nothing") return new Promise(() => {});
    return result instanceof Error ? Promise.reject(result) : Promise.resolve(result ?? []);
  };
  return { names: new NameLookup({ resolver, timeoutMs: 5 }), queries };
}

test("a name is resolved again on each lookup", async () => {
  const { names } = lookupReturning(resolvedTo("10.0.0.1"), resolvedTo("10.0.0.2"));
  assert.deepEqual(await names.addresses("zk1"), resolvedTo("10.0.0.1"));
  assert.deepEqual(await names.addresses("zk1"), resolvedTo("10.0.0.2"));
});

test("the last result is used while DNS is unavailable", async () => {
  for (const outage of ["nothing", failure("EAI_AGAIN"), failure("EAI_FAIL")] as const) {
    const { names } = lookupReturning(resolvedTo("10.0.0.1"), outage);
    await names.addresses("zk1");
    assert.deepEqual(await names.addresses("zk1"), resolvedTo("10.0.0.1"), String(outage));
  }
});

test("a name that no longer exists fails, but its last address stays known", async () => {
  const { names } = lookupReturning(resolvedTo("10.0.0.1"), failure("ENOTFOUND"));
  await names.addresses("zk1");
  await assert.rejects(names.addresses("zk1"), /ENOTFOUND/);
  assert.deepEqual(await names.lastKnown("zk1"), { addresses: resolvedTo("10.0.0.1"), isDenied: true });
  await assert.rejects(names.lastKnown("zk2"), /ENOTFOUND/);
});

test("a name stays denied while the resolver hangs, and not after it has returned", async () => {
  for (const [next, address, isDenied] of [
    ["nothing", "10.0.0.1", true],
    [resolvedTo("10.0.0.2"), "10.0.0.2", false],
  ] as const) {
    const { names } = lookupReturning(resolvedTo("10.0.0.1"), failure("ENOTFOUND"), next);
    for (let i = 0; i < 2; i++) await names.lastKnown("zk1");
    assert.deepEqual(await names.lastKnown("zk1"), { addresses: resolvedTo(address), isDenied });
  }
});

test("only one query per name is in flight", async () => {
  const { names, queries } = lookupReturning(resolvedTo("10.0.0.1"), "nothing");
  await names.addresses("zk1");
  for (let i = 0; i < 3; i++) assert.deepEqual(await names.addresses("zk1"), resolvedTo("10.0.0.1"));
  assert.deepEqual(queries, ["zk1", "zk1"]);
});

test("an outage does not bring back the address of a name that no longer exists", async () => {
  const { names } = lookupReturning(resolvedTo("10.0.0.1"), failure("ENOTFOUND"), failure("EAI_AGAIN"));
  await names.addresses("zk1");
  await assert.rejects(names.addresses("zk1"), /ENOTFOUND/);
  await assert.rejects(names.addresses("zk1"), /EAI_AGAIN/);
});
