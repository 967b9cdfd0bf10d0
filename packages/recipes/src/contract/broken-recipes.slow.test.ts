/** Shows that each check can fail: a small correct recipe passes all of them, and each defect fails one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ACL,
  ClosedError,
  CreateMode,
  NodeExistsError,
  NoNodeError,
  SessionExpiredError,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { checkOptions, type Deadline, NO_TIMEOUT, withDeadline } from "@vivarium/client/internal";
import { untilAborted } from "../core/abort.ts";
import { checkAcl, checkFunction, checkRecipeArguments } from "../core/arguments.ts";
import { awaitCleanUp } from "../core/clean-up.ts";
import { aclOption, withParent } from "../core/parents.ts";
import { checksOf } from "./checks/index.ts";
import { leakCheck } from "./checks/leaks.ts";
import { type AnyEntry, cleanUp, defineEntry } from "./entry.ts";
import { runCheck } from "./scenario.ts";

/** A correct recipe that stores a value in the node `<path>/value`. Each defect overrides one of its steps. */
class Register {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly acl: ACL[] | undefined;

  constructor(zk: ZooKeeper, path: string, options: { acl?: ACL[] }) {
    this.validate(zk, path, options);
    this.zk = zk;
    this.path = path;
    this.acl = this.keep(options.acl);
  }

  keep(acl: ACL[] | undefined): ACL[] | undefined {
    return structuredClone(acl);
  }

  validate(zk: ZooKeeper, path: string, options: { acl?: ACL[] }): void {
    checkRecipeArguments("Register", zk, path);
    checkOptions("Register", options, { acl: true });
    checkAcl("Register", options.acl);
  }

  set(options: WaitOptions): Promise<unknown> {
    return withDeadline(this.zk, options, { op: "set", path: this.path }, async (deadline) => {
      await deadline.untilConnected();
      await this.write(deadline);
    });
  }

  async write(deadline: Deadline): Promise<void> {
    const { zk, path, acl } = this;
    await deadline
      .retry((limits) =>
        withParent(zk, path, { acl }, () => zk.create(`${path}/value`, "1", { ...aclOption(acl), ...limits })),
      )
      .catch(ignore(NodeExistsError));
  }

  async run(work: () => unknown): Promise<void> {
    checkFunction("work", work);
    await work();
  }

  clear(options: WaitOptions): Promise<void> {
    const { zk, path } = this;
    return awaitCleanUp({ zk, path, recipe: "Register" }, "clear", options, () =>
      withDeadline(zk, {}, { op: "clear", path }, (deadline) =>
        deadline.retry((limits) => zk.delete(`${path}/value`, limits)).catch(ignore(NoNodeError)),
      ),
    );
  }
}

function ignore(errorClass: abstract new (...args: never[]) => Error): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof errorClass)) throw error;
  };
}

type Overrides = Partial<Register> & ThisType<Register>;

function entryWith(overrides: Overrides): AnyEntry {
  class Variant extends Register {}
  Object.assign(Variant.prototype, overrides);
  return defineEntry<Register>({
    name: "Register",
    create: (zk, path, options) => new Variant(zk, path, options),
    busy: {},
    methods: {
      set: (register) => (options) => register.set(options),
      clear: cleanUp((register) => (options) => register.clear(options)),
    },
    use: async (register, { wait }) => void (await register.set(wait)),
    async assertEffect({ other, path }) {
      assert.equal((await other.getData(`${path}/value`)).stat.version, 0, "the value was written twice");
    },
    callbacks: { work: (register, work) => register.run(work) },
  });
}

const correct = Register.prototype;

/** Returns a variant that does something else before each correct `set`. */
function beforeSet(extra: (register: Register, options: WaitOptions) => unknown): Overrides {
  return {
    async set(options) {
      await extra(this, options);
      return correct.set.call(this, options);
    },
  };
}

/** Returns a variant whose `set` resolves with the result of `create`. */
function returning(create: (register: Register) => unknown): Overrides {
  return {
    async set(options) {
      await correct.set.call(this, options);
      return create(this);
    },
  };
}

/** Returns a variant that calls `recover` when `write` fails, unless the client is closed. */
function onFailure(recover: (register: Register, deadline: Deadline) => Promise<void>): Overrides {
  return {
    write(deadline) {
      return correct.write.call(this, deadline).catch((error) => {
        if (error instanceof ClosedError) throw error;
        return recover(this, deadline);
      });
    },
  };
}

const requiresConnection = beforeSet(({ zk }) => assert.equal(zk.state, "connected"));
const ignoresLimits: Overrides = {
  set() {
    return correct.set.call(this, {});
  },
};
const retriesForever = onFailure((register, deadline) => register.write(deadline));
const retriesSlowly = onFailure((register, deadline) => deadline.sleep(100).then(() => register.write(deadline)));
const swallowsErrors = onFailure(async () => undefined);
const ignoresCancellation: Overrides = {
  set(options) {
    const writing = correct.set.call(this, {});
    return withDeadline(this.zk, options, { op: "set", path: this.path }, (deadline) => deadline.wait(writing));
  },
};
const keepsFirstSession = (): Overrides => {
  let sessionId: bigint | undefined;
  return beforeSet(({ zk }) => {
    sessionId ??= zk.session.id;
    assert.equal(sessionId, zk.session.id);
  });
};
const retained: unknown[] = [];

const DEFECTS: [checkId: string, defect: string, expected: RegExp, overrides: Overrides][] = [
  [
    "use",
    "leaves an ephemeral node",
    /ephemeral nodes are left/,
    returning(({ zk, path }) => zk.create(`${path}/e`, null, { mode: CreateMode.EPHEMERAL_SEQUENTIAL })),
  ],
  [
    "use",
    "leaves a watch",
    /watches are left/,
    returning(({ zk, path }) => zk.exists(path, { watch: () => undefined })),
  ],
  [
    "use",
    "leaves a timer",
    /timers are left/,
    returning(({ zk }) => zk.environment.clock.setTimer(60_000, () => undefined)),
  ],
  [
    "use",
    "leaves a session listener",
    /session listeners are left/,
    returning(({ zk }) => zk.onSessionEvent(() => undefined)),
  ],
  [
    "use",
    "leaves an abort listener",
    /abort listeners are left/,
    beforeSet((_, { signal }) => void (signal && untilAborted(signal))),
  ],
  [
    "use",
    "causes an unhandled rejection",
    /unhandled rejection/,
    beforeSet(() => void Promise.reject(new Error("ignored"))),
  ],
  ["use in short outage", "fails while disconnected", /the typical use/, requiresConnection],
  ["use in long outage", "fails on expiry", /SessionExpired/, beforeSet(({ zk }) => zk.sync("/", NO_TIMEOUT))],
  ["use without session", "fails without a session", /the typical use/, requiresConnection],
  ["use after renewal", "is bound to its first session", /the use after the expiry/, keepsFirstSession()],
  [
    "lost reply",
    "fails on a lost reply",
    /reply 1 of \d+ was lost.*ConnectionLoss/,
    beforeSet(({ zk }) => zk.create("/first")),
  ],
  [
    "lost reply",
    "repeats a sequential create",
    /extra nodes are left/,
    returning(({ zk, path }) =>
      withDeadline(zk, {}, { op: "set", path }, (deadline) =>
        deadline.retry(() => zk.create(`${path}/s`, null, { mode: CreateMode.PERSISTENT_SEQUENTIAL })),
      ),
    ),
  ],
  [
    "lost reply",
    "repeats its effect",
    /written twice/,
    {
      write(deadline) {
        return deadline.retry(async () => {
          await this.zk.ensurePath(this.path);
          await this.zk
            .create(`${this.path}/value`)
            .catch((error) =>
              error instanceof NodeExistsError ? this.zk.setData(`${this.path}/value`, "2") : Promise.reject(error),
            );
        });
      },
    },
  ],
  ["no rights on root", "uses a global node", /NoAuth/, beforeSet(({ zk }) => zk.ensurePath("/global"))],
  [
    "private users",
    "shares a node between users",
    /NoAuth/,
    beforeSet(({ zk, path }) => zk.ensurePath(`/global${path}`)),
  ],
  ["acl", "omits the ACL on its parent", /recipe lacks the ACL/, beforeSet(({ zk, path }) => zk.ensurePath(path))],
  [
    "acl",
    "applies the ACL to ancestors",
    /shared ancestor/,
    beforeSet(({ zk, path, acl }) => withParent(zk, path, { acl, root: "/" }, () => zk.getData(path))),
  ],
  ["changed options", "keeps the caller's ACL", /changed after the construction/, { keep: (acl) => acl }],
  ["no auth", "retries without a delay", /flooded/, retriesForever],
  ["no auth", "retries with a delay", /was retried/, retriesSlowly],
  ["no auth", "swallows errors", /expected NoAuthError/, swallowsErrors],
  ["invalid arguments", "does not validate its arguments", /no client/, { validate: () => undefined }],
  [
    "invalid arguments",
    "accepts unknown options",
    /unknown option/,
    { validate: (zk, path) => checkRecipeArguments("Register", zk, path) },
  ],
  [
    "invalid callback: work",
    "does not validate its callback",
    /is not validated/,
    { run: async (work) => void work() },
  ],
  [
    "callback throws: work",
    "swallows its callback's error",
    /swallowed/,
    { run: (work) => correct.run(work).catch(() => undefined) },
  ],
  ["callback rejects: work", "does not await its callback", /swallowed/, { run: async (work) => void work() }],
  ["connected: set", "ignores its options", /invalid argument/, ignoresLimits],
  [
    "connected: set",
    "returns a handle without asyncDispose",
    /no Symbol.asyncDispose/,
    returning(() => ({ close: () => undefined })),
  ],
  [
    "connected: set",
    "writes despite an aborted signal",
    /has written/,
    beforeSet(({ zk }, { signal }) => signal?.aborted && zk.create("/written")),
  ],
  ["server down: set", "ignores its timeout", /timeout: .* still pending/, ignoresLimits],
  [
    "server down: set",
    "ignores its signal",
    /abort: .* still pending/,
    {
      set({ timeoutMs }) {
        return correct.set.call(this, { timeoutMs });
      },
    },
  ],
  ["server down: set", "writes after its timeout", /applied later/, ignoresCancellation],
  ["silent connection: set", "ignores its timeout", /still pending/, ignoresLimits],
  ["silent connection: set", "hides an unknown outcome", /lacks mayHaveHappened/, ignoresCancellation],
  [
    "long outage: clear",
    "waits for the outage to end",
    /outlasted/,
    {
      async clear() {
        await correct.set.call(this, {});
      },
    },
  ],
  ["expiry: set", "swallows errors", /a call after the expiry/, swallowsErrors],
  [
    "expiry: set",
    "does not signal the loss of a handle",
    /signal was not aborted/,
    returning(() => new AbortController()),
  ],
  [
    "expiry: set",
    "keeps running without a session",
    /ended: expected/,
    returning(() => ({ ended: new Promise(() => undefined) })),
  ],
  ["expiry: set", "ends silently", /not reported/, returning(({ zk }) => ({ ended: failsOnExpiry(zk) }))],
  ["renewal: set", "ends with its session", /did not survive/, returning(({ zk }) => ({ ended: failsOnExpiry(zk) }))],
  [
    "renewal: set",
    "does not restore its node",
    /not restored/,
    returning(async ({ zk, path }) => {
      await zk.create(`${path}/e`, null, { mode: CreateMode.EPHEMERAL });
      return { ended: new Promise(() => undefined) };
    }),
  ],
  ["missing chroot: set", "swallows errors", /expected MissingChrootError/, swallowsErrors],
  ["missing chroot: set", "retries without a delay", /flooded/, retriesForever],
  [
    "leaks",
    "creates a node for each use",
    /nodes accumulate/,
    returning(({ zk, path }) => zk.create(`${path}/s`, null, { mode: CreateMode.PERSISTENT_SEQUENTIAL })),
  ],
  [
    "leaks",
    "retains a closure for each use",
    /objects accumulate/,
    beforeSet((register, options) => retained.push(() => [register, options])),
  ],
  [
    "leaks",
    "retains a large string for each use",
    /heap grows/,
    beforeSet(() => retained.push(Buffer.alloc(20_000).toString("hex"))),
  ],
];

/** Rejects with a SessionExpiredError when the session ends. */
function failsOnExpiry(zk: ZooKeeper): Promise<never> {
  return new Promise((_, reject) => {
    zk.onSessionEvent(({ type }) => type === "expired" && reject(new SessionExpiredError(-112, { op: "watch" })));
  });
}

const allChecksOf = (entry: AnyEntry) => [...checksOf(entry), leakCheck(500)];

test("a correct recipe passes every check", async () => {
  const entry = entryWith({});
  for (const check of allChecksOf(entry)) await runCheck(entry, check);
});

test("every kind of check has a defect that it detects", () => {
  const kindOf = (id: string): string | undefined => id.split(":")[0];
  const kinds = new Set(allChecksOf(entryWith({})).map(({ id }) => kindOf(id)));
  assert.deepEqual(new Set(DEFECTS.map(([id]) => kindOf(id))), kinds);
});

for (const [checkId, defect, expected, overrides] of DEFECTS) {
  test(`the check "${checkId}" fails if a recipe ${defect}`, async () => {
    const entry = entryWith(overrides);
    const check = allChecksOf(entry).find(({ id }) => id === checkId) ?? assert.fail("there is no such check");
    await assert.rejects(runCheck(entry, check), expected);
  });
}
