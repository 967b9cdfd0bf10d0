import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { copyTree, moveTree } from "./move-tree.ts";
import { digestOf, type Identity, type Interceptor, sync, useEnsemble } from "./testing/ensemble.ts";
import { sourceOf, type Tree } from "./testing/trees.ts";
import type { TreeStore } from "./tree-store.ts";

const readOnly = (data: string, more = {}) => ({ data, acl: ["world:anyone:r"], ...more });

interface Scenario {
  readonly existing: Tree;
  run(store: TreeStore, top: string): Promise<unknown>;
  /** The "data ACL counter" of each node below the top node. */
  readonly expected: Record<string, string>;
}

const restore = (store: TreeStore, top: string) => {
  const ancestors = { [`${top}/a`]: readOnly("a", { sequence: 7 }), [`${top}/a/b`]: readOnly("b") };
  return sync(store, sourceOf({ "/": readOnly("c"), "/d": "d" }, ancestors), `${top}/a/b/c`);
};
const restored = { "/a/b": "b world:anyone:r 1", "/a/b/c": "c world:anyone:r 1", "/a/b/c/d": "d world:anyone:cdrwa 0" };

const from = { "/from": null, "/from/a": { data: "a", acl: ["world:anyone:rd"] }, "/from/a/b": "b" };
const copied = (root: string) => ({
  [root]: "null world:anyone:cdrwa 1",
  [`${root}/a`]: "a world:anyone:dr 1",
  [`${root}/a/b`]: "b world:anyone:cdrwa 0",
});

const SCENARIOS: Record<string, Scenario> = {
  "a restore with missing parents": {
    existing: {},
    run: restore,
    expected: { "/a": "a world:anyone:r 7", ...restored },
  },
  "a restore below a parent whose own ACL looks like a temporary one": {
    existing: { "/a": { data: "mine", acl: ["world:anyone:r", "ip:127.0.0.1:cda"] } },
    run: restore,
    expected: { "/a": "mine world:anyone:r,ip:127.0.0.1:cda 7", ...restored },
  },
  "an update of existing nodes that prunes": {
    existing: { "/a": "old", "/a/extra": null, "/a/secret": "old" },
    run(store, top) {
      const secret = { data: "new", acl: ["ip:127.0.0.1:r"] };
      return sync(store, sourceOf({ "/": readOnly("a"), "/new": "new", "/secret": secret }), `${top}/a`, {
        prune: true,
      });
    },
    expected: { "/a": "a world:anyone:r 3", "/a/new": "new world:anyone:cdrwa 0", "/a/secret": "new ip:127.0.0.1:r 0" },
  },
  "a copy": {
    existing: from,
    run: (store, top) => copyTree(store, { from: `${top}/from`, to: `${top}/to` }),
    expected: { ...copied("/from"), ...copied("/to") },
  },
};

/** Each fault takes the position of a request relative to the chosen one. */
const FAULTS: Record<string, (offset: number) => "request" | "reply" | undefined> = {
  "one lost reply": (offset) => (offset === 0 ? "reply" : undefined),
  "a kill": (offset) => (offset >= 0 ? "request" : undefined),
};

const IDENTITIES: [first: Identity, second: Identity][] = [
  ["console", "console"],
  ["anna", "anna"],
  ["anna", "ben"],
  ["anna", "super"],
];

describe("an interrupted run", () => {
  const { store, seed, contentOf } = useEnsemble();

  /** Returns whether the run got as far as the nth request. */
  async function interrupt(run: (intercept: Interceptor) => Promise<unknown>, fault: string, nth: number) {
    let requests = 0;
    const intercept: Interceptor = async (_, send) => {
      const lost = FAULTS[fault]?.(requests++ - nth);
      if (lost === undefined) return send();
      if (lost === "reply") await send().catch(() => {});
      throw new Error("Connection lost.");
    };
    const [{ status }] = await Promise.allSettled([run(intercept)]);
    assert.equal(status, requests > nth ? "rejected" : "fulfilled", `${fault} at request ${nth}`);
    return requests > nth;
  }

  for (const [name, { existing, run, expected }] of Object.entries(SCENARIOS)) {
    for (const [first, second] of IDENTITIES) {
      test(`${name}, by ${first} and then by ${second}, leaves no temporary ACL if it succeeds`, async () => {
        for (const fault of Object.keys(FAULTS)) {
          for (let nth = 0, wasInterrupted = true; wasInterrupted; nth++) {
            const top = await seed(existing);
            wasInterrupted = await interrupt((intercept) => run(store(first, intercept), top), fault, nth);
            const failure = await run(store(second), top).then(
              () => undefined,
              (error: Error) => error.message,
            );
            // Only the first identity may replace its temporary ACLs.
            if (second === "ben" && /^NoAuth/i.test(failure ?? "")) await run(store(first), top);
            else assert.match(failure ?? "none", /^(none|Node already exists)/);
            const { "/": _, ...content } = contentOf(top);
            assert.deepEqual(content, expected, `${fault} at request ${nth}`);
          }
        }
      });
    }
  }

  test("a restore can be interrupted again and again", async () => {
    for (let start = 0; start < 20; start++) {
      const top = await seed();
      for (let nth = start; await interrupt((intercept) => restore(store("anna", intercept), top), "a kill", nth);)
        nth++;
      assert.deepEqual(contentOf(top), { "/": "null world:anyone:cdrwa 1", "/a": "a world:anyone:r 7", ...restored });
    }
  });

  /** Fails the requests that would replace the temporary ACLs. */
  const withoutSetAcl: Interceptor = (request, send) =>
    request.startsWith("setAcl") ? Promise.reject(new Error("Connection lost.")) : send();

  test("a move is completed by a second run", async () => {
    const top = await seed(from);
    const paths = { from: `${top}/from`, to: `${top}/to` };
    await assert.rejects(moveTree(store("anna", withoutSetAcl), paths), /Try again.* Until then, some ACLs/);
    await assert.rejects(moveTree(store("anna", withoutSetAcl), paths), /Try again.* Until then, some ACLs/);
    await moveTree(store("anna"), paths);
    assert.deepEqual(contentOf(top), { "/": "null world:anyone:cdrwa 2", ...copied("/to") });
  });

  for (const [difference, tree] of Object.entries<Tree>({
    "other data": { ...from, "/from/a/b": "other" },
    "fewer nodes": { "/from": null, "/from/a": from["/from/a"] },
  })) {
    test(`a copy is not completed from a source with ${difference}`, async () => {
      const [top, other] = [await seed(from), await seed(tree)];
      const to = `${top}/to`;
      await assert.rejects(copyTree(store("anna", withoutSetAcl), { from: `${top}/from`, to }));
      await assert.rejects(copyTree(store("anna"), { from: `${other}/from`, to }), /Node already exists/);
    });
  }

  test("a restore fails if it cannot see whether a parent has a temporary ACL", async () => {
    const top = await seed();
    const source = sourceOf({ "/": "x" }, { [`${top}/a`]: { acl: [`${digestOf("anna")}:r`] } });
    await assert.rejects(sync(store("anna", withoutSetAcl), source, `${top}/a/b`));
    await assert.rejects(sync(store("ben"), source, `${top}/a/b`), /cannot check whether .*\/a has a temporary ACL/);
  });
});
