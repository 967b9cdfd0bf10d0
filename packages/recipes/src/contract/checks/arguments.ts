import assert from "node:assert/strict";
import { inspect } from "node:util";
import { MODIFIED, markedAcl, overwrite } from "../changed-arguments.ts";
import { type AnyEntry, type CallbackTrigger, methodsOf } from "../entry.ts";
import { type Check, Outcome, PATH, RECOVERY_MS, type Scenario } from "../scenario.ts";

/** Matches the messages of the TypeErrors that the JavaScript engine throws when an argument was not validated. */
const ENGINE_MESSAGE = /is not a function$|is not iterable|^Cannot (read|destructure|use 'in'|convert)/;
const CALLBACK_TIME_MS = 5000;

/** Checks for invalid arguments and for callbacks that throw. */
export function argumentChecks(entry: AnyEntry): Check[] {
  const callbacks = [
    ...Object.entries(entry.callbacks ?? {}).map(([name, trigger]) => ({ name, trigger, mayReject: true })),
    ...Object.entries(entry.synchronousCallbacks ?? {}).map(([name, trigger]) => ({ name, trigger, mayReject: false })),
  ];
  // A function receives its options only when it is called, so changed-arguments.test.ts covers it.
  const keepsAcl = /^[A-Z]/.test(entry.name) && entry.notApplicable?.["acl"] === undefined;
  return [
    { id: "invalid arguments", title: "rejects invalid arguments with a helpful error", run: checkArguments },
    ...(keepsAcl
      ? [{ id: "changed options", title: "is not affected by later changes to its options", run: checkChangedOptions }]
      : []),
    ...callbacks.flatMap(({ name, trigger, mayReject }): Check[] => [
      ...(mayReject ? (["throws", "rejects"] as const) : (["throws"] as const)).map((failure) => ({
        id: `callback ${failure}: ${name}`,
        title: "passes the error on and keeps working",
        run: (scenario: Scenario) => checkFailingCallback(scenario, trigger, failure),
      })),
      {
        id: `invalid callback: ${name}`,
        title: "rejects a callback that is not a function",
        run: (scenario) => checkInvalidCallback(scenario, trigger),
      },
    ]),
  ];
}

/** Asserts that a call was rejected by deliberate validation. */
export function assertHelpfulError(outcome: Outcome, argument: unknown, ...classes: ErrorConstructor[]): void {
  const what = `invalid argument ${inspect(argument, { depth: 0 })}`;
  outcome.assertRejected(what, ...classes);
  assert.doesNotMatch((outcome.error as Error).message, ENGINE_MESSAGE, `${what} is not validated: ${outcome.error}`);
}

async function checkArguments(scenario: Scenario): Promise<void> {
  const { entry } = scenario;
  const clients = await scenario.connect();
  const { zk } = clients.observed;
  const instance = scenario.instance(clients);
  const isFunction = /^[a-z]/.test(entry.name);
  const constructions: Record<string, () => unknown> = {
    "no client": () => entry.create(undefined as never, PATH, {}),
    "a promise of a client": () => entry.create(Promise.resolve(zk) as never, PATH, {}),
    "a relative path": () => entry.create(zk, "relative", {}),
  };
  if (!isFunction) {
    constructions["an unknown option"] = () => entry.create(zk, PATH, { unknownOption: 1 } as never);
    constructions["an ACL that is a string"] = () => entry.create(zk, PATH, { acl: "world:anyone" as never });
  }
  for (const [name, construct] of Object.entries(constructions)) {
    const outcome = await scenario.settle(async () => {
      const recipe = construct();
      // A function receives its arguments only when it is called.
      const [, method] = methodsOf(entry)[0] ?? [];
      if (isFunction) await (await method?.prepare(recipe, instance))?.({});
    }, RECOVERY_MS);
    assertHelpfulError(outcome, name, TypeError);
  }
  await scenario.server.advance(0);
  if (!isFunction) assert.equal(clients.observed.replies, 0, "the constructor has sent a request");
  for (const [name, call] of Object.entries(entry.invalidCalls ?? {})) {
    const outcome = await scenario.settle(() => call(instance.recipe, instance), RECOVERY_MS);
    assertHelpfulError(outcome, name, TypeError, RangeError);
  }
  await scenario.complete("the disposal", () => instance.dispose());
  await scenario.assertNothingLeft();
}

/** Looks at the ACLs before each reply, because many nodes do not outlast the use. */
async function checkChangedOptions(scenario: Scenario): Promise<void> {
  const { server, entry } = scenario;
  const clients = await scenario.connect();
  const acl = markedAcl();
  const instance = scenario.instance(clients, PATH, { acl: markedAcl() });
  const recipe = instance.own(entry.create(instance.zk, PATH, { acl }));
  overwrite(acl);
  const affected = new Set<string>();
  clients.observed.onReply = () => {
    for (const path of Object.keys(server.dump())) {
      if (server.node(path)?.acl.some(({ id }) => id.id?.includes(MODIFIED))) affected.add(path);
    }
  };
  await scenario.complete("the typical use", () => entry.use(recipe, instance));
  await scenario.complete("the disposal", () => instance.dispose());
  assert.deepEqual([...affected], [], "these nodes have the ACL as it was changed after the construction");
}

async function checkFailingCallback(
  scenario: Scenario,
  trigger: CallbackTrigger<unknown>,
  failure: "throws" | "rejects",
): Promise<void> {
  const clients = await scenario.connect();
  const instance = scenario.instance(clients);
  const error = new Error("the callback failed on purpose");
  let calls = 0;
  const callback = (): never => {
    calls++;
    if (failure === "rejects") return Promise.reject(error) as never;
    throw error;
  };
  const outcome = new Outcome(() => trigger(instance.recipe, callback, instance));
  const { ended } = instance.recipe as { ended?: Promise<void> };
  const end = ended === undefined ? undefined : new Outcome(() => ended);
  await scenario.server.advance(CALLBACK_TIME_MS);
  scenario.abort();
  await scenario.waitFor([outcome], RECOVERY_MS);

  assert.ok(calls > 0, `the callback was never called, and ${outcome}`);
  const isPassedOn = inspect(outcome.error).includes(error.message);
  if (!isPassedOn) outcome.assertResolved("the call that received the callback");
  const isReported = clients.observed.reports.some((report) => report.includes(error.message));
  assert.ok(isPassedOn || isReported, "the callback's error was swallowed");
  assert.equal(end?.state ?? "pending", "pending", "the callback's error has ended the recipe");
  await scenario.complete("the disposal", () => instance.dispose());
  await scenario.assertNothingLeft();
}

async function checkInvalidCallback(scenario: Scenario, trigger: CallbackTrigger<unknown>): Promise<void> {
  const instance = scenario.instance(await scenario.connect());
  const outcome = await scenario.settle(() => trigger(instance.recipe, "text" as never, instance), RECOVERY_MS);
  assertHelpfulError(outcome, "text", TypeError);
  await scenario.complete("the disposal", () => instance.dispose());
  await scenario.assertNothingLeft();
}
