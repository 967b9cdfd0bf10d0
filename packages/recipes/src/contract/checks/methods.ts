import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { AbortError, RequestError, RequestTimeoutError, SessionExpiredError } from "@vivarium/client";
import type { TestServer } from "@vivarium/testkit";
import { MissingChrootError, NotHeldError } from "../../core/errors.ts";
import { isMarker } from "../../core/journal.ts";
import { remainingEphemerals } from "../../testing/recipe-test.ts";
import { type AnyEntry, type Call, type Method, methodsOf } from "../entry.ts";
import {
  type Check,
  type Clients,
  type Instance,
  isDisposable,
  Outcome,
  PATH,
  RECOVERY_MS,
  type Scenario,
  SESSION_TIMEOUT_MS,
} from "../scenario.ts";
import { assertHelpfulError } from "./arguments.ts";

type AnyMethod = Method<unknown>;
type Limit = "timeout" | "abort" | "already aborted signal";
type Outage = "server down" | "silent connection";

const LIMITS: readonly Limit[] = ["timeout", "abort", "already aborted signal"];
const LIMIT_MS = 100;
/** A client that has not noticed the outage yet may wait this long for an implicit clean-up. */
const BRIEF_CLEAN_UP_MS = 1000;
/** The number of requests that may precede a permanent error. */
export const MAX_REQUESTS_BEFORE_ERROR = 60;

const INVALID_OPTIONS = [
  { timeout: 100 },
  { timeoutMs: "100" },
  { timeoutMs: -1 },
  { timeoutMs: Number.NaN },
  { signal: new AbortController() },
];

/** The checks that run for each public asynchronous method. */
export function methodChecks(entry: AnyEntry): Check[] {
  return methodsOf(entry).flatMap(([name, method]) => {
    const check = (id: string, title: string, run: Check["run"]): Check => ({ id: `${id}: ${name}`, title, run });
    const always = [
      check("connected", "rejects invalid options and an aborted signal, and leaves nothing behind", (scenario) =>
        checkConnected(scenario, method),
      ),
      ...(["server down", "silent connection"] as const).map((outage) =>
        check(outage, "honours its timeout and its signal", (scenario) => checkLimits(scenario, method, outage)),
      ),
    ];
    if (method.kind === "cleanUp") {
      return [
        ...always,
        check("long outage", "does not outlast the session", (scenario) => checkCleanUpInOutage(scenario, method)),
      ];
    }
    return [
      ...always,
      check("expiry", "reports the end of the session", (scenario) => checkExpiry(scenario, method)),
      check("renewal", "continues in a new session", (scenario) => checkRenewal(scenario, method)),
      check("missing chroot", "fails with MissingChrootError", (scenario) => checkMissingChroot(scenario, method)),
    ];
  });
}

interface Prepared {
  readonly instance: Instance;
  readonly call: Call;
}

async function prepare(scenario: Scenario, clients: Clients, method: AnyMethod, path = PATH): Promise<Prepared> {
  const instance = scenario.instance(clients, path);
  const call = await scenario.complete("the preparation", () => method.prepare(instance.recipe, instance));
  return { instance, call: (options) => call(options).then(instance.own) };
}

async function disposeAll(scenario: Scenario, prepared: readonly Prepared[]): Promise<void> {
  await scenario.complete("the disposal", () => Promise.all(prepared.map(({ instance }) => instance.dispose())));
}

function callWithLimit({ server }: Scenario, call: Call, limit: Limit): Outcome {
  if (limit === "timeout") return new Outcome(() => call({ timeoutMs: LIMIT_MS }));
  const controller = new AbortController();
  if (limit === "abort") server.clientOptions.clock.setTimer(LIMIT_MS, () => controller.abort());
  else controller.abort();
  return new Outcome(() => call({ signal: controller.signal }));
}

function assertEndedBy(limit: Limit, outcome: Outcome, { kind }: AnyMethod): void {
  if (kind === "cleanUp" && outcome.state === "resolved") return;
  if (limit === "timeout") outcome.assertRejected(limit, RequestTimeoutError);
  else if (kind === "loop") outcome.assertResolved(limit);
  else outcome.assertRejected(limit, AbortError);
}

async function checkConnected(scenario: Scenario, method: AnyMethod): Promise<void> {
  const { server } = scenario;
  const prepared = await prepare(scenario, await scenario.connect(), method);
  const { call } = prepared;
  const before = server.dump();
  for (const options of INVALID_OPTIONS) {
    assertHelpfulError(await scenario.settle(() => call(options as never), 0), options, TypeError);
  }
  if (method.kind !== "cleanUp") {
    const outcome = callWithLimit(scenario, call, "already aborted signal");
    await server.advance(0);
    assertEndedBy("already aborted signal", outcome, method);
  }
  assert.deepEqual(server.dump(), before, "a call with invalid options or an aborted signal has written");

  const outcome = await scenario.settle(() => call({ signal: scenario.signal, timeoutMs: 1000 }));
  if (outcome.state !== "resolved") outcome.assertRejected("a valid call", RequestTimeoutError);
  for (const value of [prepared.instance.recipe, outcome.value]) {
    const isClosable = value instanceof Object && ("close" in value || "release" in value || "leave" in value);
    assert.ok(!isClosable || isDisposable(value), `${value?.constructor.name} has no Symbol.asyncDispose`);
  }
  await disposeAll(scenario, [prepared]);
  await scenario.assertNothingLeft();
  await scenario.assertNoWatches();
}

/** Returns the data of the persistent nodes of the recipe at `path`. Empty nodes are left out, because parents are. */
function storedData(server: TestServer, path: string): [string, unknown][] {
  const ephemerals = new Set(server.leaks().ephemerals);
  return Object.entries(server.dump()).filter(
    ([node, data]) => node.startsWith(path) && !ephemerals.has(node) && data !== null && data.length > 0,
  );
}

/** Makes one call for each kind of limit, each on its own instance, during one outage. */
async function checkLimits(scenario: Scenario, method: AnyMethod, outage: Outage): Promise<void> {
  const { server } = scenario;
  const clients = await scenario.connect();
  const cases = [];
  for (const [index, limit] of LIMITS.entries()) {
    const path = `${PATH}-${index}`;
    cases.push({ limit, path, ...(await prepare(scenario, clients, method, path)), stored: storedData(server, path) });
  }
  // An idle marker of the preparation disappears in the meantime.
  const before = Object.fromEntries(Object.entries(server.dump()).filter(([path]) => !isMarker(path)));
  if (outage === "server down") await server.kill();
  else server.pause();
  await server.advance(0);

  const calls = cases.map((each) => ({ ...each, outcome: callWithLimit(scenario, each.call, each.limit) }));
  await server.advance(outage === "server down" ? LIMIT_MS : LIMIT_MS + BRIEF_CLEAN_UP_MS);
  for (const { limit, outcome } of calls) assertEndedBy(limit, outcome, method);

  if (outage === "server down") await server.restart();
  else server.resume();
  await server.advance(RECOVERY_MS);
  if (method.kind !== "cleanUp" && outage === "server down") {
    assert.deepEqual(server.dump(), before, "a call that was cancelled before it was sent has been applied later");
  }
  for (const { limit, path, stored, outcome } of method.kind === "request" ? calls : []) {
    const isUncertain = outcome.error instanceof RequestError && outcome.error.mayHaveHappened;
    const hasWritten = !isDeepStrictEqual(storedData(server, path), stored);
    assert.ok(isUncertain || !hasWritten, `${limit}: the write was applied, but the error lacks mayHaveHappened`);
  }
  await disposeAll(scenario, cases);
  await scenario.assertNothingLeft();
}

async function checkCleanUpInOutage(scenario: Scenario, method: AnyMethod): Promise<void> {
  const { server } = scenario;
  const prepared = await prepare(scenario, await scenario.connect({ renewSession: true }), method);
  await server.kill();
  const outcome = await scenario.settle(() => prepared.call({}), SESSION_TIMEOUT_MS * 1.5);
  assert.notEqual(outcome.state, "pending", "the clean-up has outlasted the session");
  await server.advance(SESSION_TIMEOUT_MS);
  await server.restart();
  await server.advance(SESSION_TIMEOUT_MS + RECOVERY_MS);
  await disposeAll(scenario, [prepared]);
  await scenario.assertNothingLeft();
}

/** What depends on the session after a call: the call itself, a held handle, or work in the background. */
interface SessionUser {
  readonly prepared: Prepared;
  readonly waitingCall: Outcome | undefined;
  readonly lossSignal: AbortSignal | undefined;
  readonly ended: Outcome | undefined;
}

async function callBeforeExpiry(scenario: Scenario, clients: Clients, method: AnyMethod): Promise<SessionUser> {
  const prepared = await prepare(scenario, clients, method);
  const outcome = await scenario.settle(() => prepared.call({ signal: scenario.signal }), 1000);
  if (outcome.state !== "pending") outcome.assertResolved("the call before the expiry");
  const { signal, ended } = (outcome.value ?? {}) as { signal?: AbortSignal; ended?: Promise<void> };
  return {
    prepared,
    waitingCall: outcome.state === "pending" ? outcome : undefined,
    lossSignal: signal,
    ended: ended === undefined ? undefined : new Outcome(() => ended),
  };
}

async function checkExpiry(scenario: Scenario, method: AnyMethod): Promise<void> {
  const { server } = scenario;
  const clients = await scenario.connect();
  const later = await prepare(scenario, clients, method, `${PATH}-later`);
  const { prepared, waitingCall, lossSignal, ended } = await callBeforeExpiry(scenario, clients, method);
  const { zk, reports } = clients.observed;
  await server.expireSession(zk);
  await server.advance(RECOVERY_MS);
  waitingCall?.assertRejected("a waiting call", SessionExpiredError, NotHeldError);
  assert.notEqual(lossSignal?.aborted, false, "the handle's signal was not aborted");
  ended?.assertRejected("ended", SessionExpiredError);
  if (ended !== undefined) assert.match(reports.join(), /SessionExpired/, "the expiry was not reported");
  const outcome = await scenario.settle(() => later.call({}), RECOVERY_MS);
  outcome.assertRejected("a call after the expiry", SessionExpiredError, NotHeldError);
  await disposeAll(scenario, [prepared, later]);
  await scenario.assertNothingLeft();
}

async function checkRenewal(scenario: Scenario, method: AnyMethod): Promise<void> {
  const { server } = scenario;
  const clients = await scenario.connect({ renewSession: true });
  const { prepared, waitingCall, lossSignal, ended } = await callBeforeExpiry(scenario, clients, method);
  const ephemerals = remainingEphemerals(server).length;
  await server.expireSession(clients.observed.zk);
  await server.advance(RECOVERY_MS);
  assert.notEqual(lossSignal?.aborted, false, "the handle's signal was not aborted");
  assert.notEqual(waitingCall?.state, "rejected", `a waiting call did not survive: ${waitingCall}`);
  const background = method.kind === "loop" ? waitingCall : ended;
  if (background !== undefined) {
    assert.equal(background.state, "pending", `the background work did not survive: ${background}`);
    assert.equal(remainingEphemerals(server).length, ephemerals, "the ephemeral nodes were not restored");
  }
  scenario.abort();
  await server.advance(0);
  await disposeAll(scenario, [prepared]);
  await scenario.assertNothingLeft();
}

async function checkMissingChroot(scenario: Scenario, method: AnyMethod): Promise<void> {
  const clients = await scenario.connect({ chroot: "/missing" });
  const instance = scenario.instance(clients);
  const preparation = await scenario.settle(() => method.prepare(instance.recipe, instance));
  // If the preparation fails, for example to acquire a handle, then the method cannot be called.
  if (preparation.state === "rejected") return;
  preparation.assertResolved("the preparation");
  const outcome = await scenario.settle(() => (preparation.value as Call)({}), RECOVERY_MS);
  outcome.assertRejected("the call", MissingChrootError);
  await scenario.server.advance(SESSION_TIMEOUT_MS);
  const { replies } = clients.observed;
  assert.ok(replies <= MAX_REQUESTS_BEFORE_ERROR, `the error was retried: ${replies} requests`);
  assert.equal(scenario.server.node("/missing"), undefined, "the chroot was created");
}
