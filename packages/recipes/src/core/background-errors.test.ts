import assert from "node:assert/strict";
import process from "node:process";
import { mock } from "node:test";
import type { ClientLogger } from "@vivarium/client";
import { recipeTest } from "../testing/recipe-test.ts";
import { callListener, reportError } from "./background-errors.ts";

const SOURCE = { recipe: "LeaderLatch", path: "/leader" };
const FAILURE = new Error("failed");

const FAILING_CALLBACKS: Readonly<Record<string, () => unknown>> = {
  throws: () => {
    throw FAILURE;
  },
  rejects: () => Promise.reject(FAILURE),
};

function loggerInto(warnings: string[]): ClientLogger {
  return { debug: () => undefined, info: () => undefined, warn: (message: string) => void warnings.push(message) };
}

recipeTest("an error goes to onError if there is one, and otherwise to the client's logger", async ({ connect }) => {
  const warnings: string[] = [];
  const errors: unknown[] = [];
  const zk = await connect({ logger: loggerInto(warnings) });
  reportError({ ...SOURCE, zk, onError: (error) => errors.push(error) }, "the first step failed", FAILURE);
  reportError({ ...SOURCE, zk }, "the second step failed", FAILURE);
  assert.deepEqual(errors, [FAILURE]);
  assert.deepEqual(warnings, ["LeaderLatch at /leader: the second step failed: failed"]);
});

recipeTest("without onError and a logger, an error becomes a process warning", async ({ server }) => {
  const zk = await server.connect();
  const emitWarning = mock.method(process, "emitWarning", () => undefined);
  reportError({ ...SOURCE, zk }, "a step failed", FAILURE);
  emitWarning.mock.restore();
  assert.deepEqual(
    emitWarning.mock.calls.map((call) => call.arguments),
    [["LeaderLatch at /leader: a step failed: failed", { type: "VivariumWarning" }]],
  );
});

for (const [failure, callback] of Object.entries(FAILING_CALLBACKS)) {
  recipeTest(`a listener that ${failure} is reported`, async ({ zk, advance }) => {
    const errors: unknown[] = [];
    callListener({ ...SOURCE, zk, onError: (error) => errors.push(error) }, callback, undefined);
    await advance();
    assert.deepEqual(errors, [FAILURE]);
  });

  recipeTest(`an onError that ${failure} is logged`, async ({ connect, advance }) => {
    const warnings: string[] = [];
    const zk = await connect({ logger: loggerInto(warnings) });
    reportError({ ...SOURCE, zk, onError: callback }, "a step failed", new Error("original"));
    await advance();
    assert.deepEqual(warnings, ["LeaderLatch at /leader: onError threw: failed"]);
  });
}

recipeTest("a ClosedError is reported only if a listener got it from another client", async (context) => {
  const closed = await context.connect();
  await closed.close();
  const closedError = await closed.exists("/").catch((error) => error);
  const errors: unknown[] = [];
  const source = { ...SOURCE, onError: (error: unknown) => errors.push(error) };
  reportError({ ...source, zk: closed }, "a step failed", closedError);
  callListener({ ...source, zk: closed }, () => Promise.reject(closedError), undefined);
  await context.advance();
  assert.equal(errors.length, 0);
  callListener({ ...source, zk: context.zk }, () => Promise.reject(closedError), undefined);
  await context.advance();
  assert.deepEqual(errors, [closedError]);
});
