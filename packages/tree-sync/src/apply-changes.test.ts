import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { NoAuthError, OPEN_ACL_UNSAFE, type ZooKeeper } from "@vivarium/client";
import { callerFor, temporaryAcls } from "./apply-changes.ts";
import { planChanges } from "./changes.ts";
import { collectTree } from "./live-tree.ts";
import {
  beforeRequest,
  digestOf,
  type Identity,
  type Interceptor,
  loseRequest,
  record,
  sync,
  useEnsemble,
} from "./testing/ensemble.ts";
import { aclText, MARKER, refusal, sourceOf, type Tree } from "./testing/trees.ts";

describe("applyChanges", () => {
  const { client, store, seed, contentOf } = useEnsemble();

  test("writes data, creates and deletes in one multi, and a second run writes nothing", async () => {
    const root = await seed({ "/a": "old", "/old": null });
    const requests: string[] = [];
    for (let run = 0; run < 2; run++)
      await sync(store("anna", record(requests)), sourceOf({ "/a": "new", "/b": "new" }), root, { prune: true });
    assert.deepEqual(
      requests.filter((request) => !/^(read|stat)/.test(request)),
      [`commit set ${root}/a, create ${root}/b, delete ${root}/old`],
    );
  });

  test("splits large changes into several multis, and reports its progress", async () => {
    const data = "x".repeat(100_000);
    const progress: string[] = [];
    const showProgress = (done: number, _: string, total: number) => progress.push(`${done}/${total}`);
    const source = sourceOf({ "/a": data, "/b": data, "/c": data, "/d": { acl: ["world:anyone:r"], sequence: 2 } });
    await sync({ ...store("anna"), showProgress }, source, await seed());
    assert.deepEqual([...new Set(progress)], ["0/6", "2/6", "4/6", "5/6", "6/6"]);
  });

  const OTHER_WRITES = {
    "sets the data": (zk, path) => zk.setData(path, "theirs"),
    "sets the ACL": (zk, path) => zk.setACL(path, OPEN_ACL_UNSAFE),
    recreates: (zk, path) => zk.multi().delete(path).create(path, "theirs").commit(),
    deletes: (zk, path) => zk.delete(path),
  } satisfies Record<string, (zk: ZooKeeper, path: string) => Promise<unknown>>;

  for (const [what, tree, tolerated] of [
    ["set", { "/a": "new" }, "sets the ACL"],
    ["ACL change", { "/a": { acl: ["world:anyone:r"] } }, "sets the data"],
    ["delete", {}, "deletes"],
  ] as const) {
    for (const [write, act] of Object.entries(OTHER_WRITES)) {
      test(`a planned ${what} ${write === tolerated ? "continues" : "stops"} if another client ${write}`, async () => {
        const root = await seed({ "/a": "old" });
        let theirs = {};
        const intercept = beforeRequest(/^stat/, async () => {
          await act(client(), `${root}/a`);
          theirs = contentOf(root);
        });
        const run = sync(store("anna", intercept), sourceOf(tree), root, { prune: true });
        if (write === tolerated) return run;
        await assert.rejects(run, refusal(/^Another client changed .*\/a after it was read.\nAt least 0 of 1 /));
        assert.deepEqual(contentOf(root), theirs);
      });
    }
  }

  for (const [what, tree, act] of [
    ["set", { "/a": "new" }, OTHER_WRITES["sets the data"]],
    ["ACL change", { "/a": { acl: ["world:anyone:r"] } }, OTHER_WRITES["sets the ACL"]],
    ["delete", {}, OTHER_WRITES["sets the data"]],
  ] as const) {
    test(`a ${what} is conditional on the version`, async () => {
      const root = await seed({ "/a": "old" });
      const intercept = beforeRequest(/^(commit|setAcl)/, () => act(client(), `${root}/a`));
      await assert.rejects(sync(store("anna", intercept), sourceOf(tree), root, { prune: true }), /BadVersion/);
    });
  }

  test("a single refused change fails with the store's error", async () => {
    const root = await seed({ "/": { acl: ["world:anyone:r"] } });
    await assert.rejects(sync(store("anna"), sourceOf({ "/a": null }), root), NoAuthError);
  });

  test("a refused multi is applied up to the change that fails", async () => {
    const root = await seed({ "/b": { acl: ["world:anyone:r"] } });
    await assert.rejects(
      sync(store("anna"), sourceOf({ "/a": null, "/b": "new", "/c": null }), root),
      refusal(
        /^NoAuth.*\nAt least 1 of 3 changes were applied. Run the same command again to apply the remaining changes.$/,
      ),
    );
    assert.deepEqual(Object.keys(contentOf(root)).sort(), ["/", "/a", "/b"]);
  });

  test("a multi with an unknown outcome is not repeated", async () => {
    const root = await seed();
    await assert.rejects(
      sync(store("anna", loseRequest(/^commit/)), sourceOf({ "/a": null, "/b": null }), root, { advice: "Retry." }),
      refusal(/^Connection lost.\nAt least 0 of 2 changes were applied. Retry.$/),
    );
  });

  for (const [title, tree] of Object.entries<Tree>({
    "a grant": { "/a": { acl: ["world:anyone:r"] }, "/a/b": null },
    "a revocation": { "/": { data: "new", acl: ["auth::r"] } },
  })) {
    test(`a failure warns about the temporary ACL of ${title}`, async () => {
      const run = sync(store("anna", loseRequest(/^setAcl/)), sourceOf(tree), await seed());
      await assert.rejects(run, refusal(/of 3 changes .* Until then, some ACLs may grant more/));
    });
  }

  test("a reader that the new ACL excludes never sees the new data", async () => {
    const root = await seed({ "/": "old" });
    const seen = new Set<string>();
    const intercept: Interceptor = async (_, send) => {
      const reply = await send();
      seen.add(
        await client("ben")
          .getData(root)
          .then(
            ({ data }) => `${data}`,
            () => "nothing",
          ),
      );
      return reply;
    };
    await sync(store("anna", intercept), sourceOf({ "/": { data: "new", acl: [`${digestOf("anna")}:r`] } }), root);
    assert.deepEqual([...seen], ["old", "nothing"]);
    assert.deepEqual(contentOf(root), { "/": `new ${digestOf("anna")}:r 0` });
  });

  const [A, B] = ["ip:10.0.0.1", "ip:10.0.0.2"];
  const child = { "/new": null };
  const TEMPORARY_ACLS: [caller: Identity, live: Tree, source: Tree, expected: string | undefined][] = [
    ["anna", {}, { "/": { acl: [`${A}:r`] } }, undefined],
    ["anna", {}, { "/": { acl: [`${A}:c`] }, ...child }, undefined],
    ["anna", {}, { "/": { acl: [`${A}:r`] }, ...child }, `${A}:r,auth::ca`],
    ["anna", { "/old": null }, { "/": { acl: [`${A}:cr`] } }, `${A}:cr,auth::da`],
    ["anna", { "/old": null }, { "/": { acl: [`${A}:r`] }, ...child }, `${A}:r,auth::cda`],
    ["anna", {}, { "/": { acl: [`${A}:c`, `${B}:d`], sequence: 5 } }, `${A}:c,${B}:d,auth::cda`],
    ["anonymous", {}, { "/": { acl: ["world:anyone:r"] }, ...child }, "world:anyone:r,ip:127.0.0.1:ca"],
    ["anonymous", {}, { "/": { acl: ["world:anyone:w", `${A}:r`] }, ...child }, `world:anyone:w,${A}:cra`],
    ["console", {}, { "/": { acl: ["world:anyone:r", `${A}:a`] }, ...child }, `world:anyone:r,${A}:ca`],
    ["console", {}, { "/": { acl: [`${A}:w`] }, ...child }, `${A}:cwa`],
    ["anna", {}, { "/": { data: "new", acl: [`${A}:rw`, `${B}:w`] } }, `world:anyone:cdwa,${A}:r`],
    ["anna", {}, { "/": { data: "new", acl: ["world:anyone:r"] } }, undefined],
    ["anna", { "/": { acl: [`${A}:rw`] } }, { "/": { data: "new", acl: ["world:anyone:r"] } }, undefined],
    ["anna", { "/": { acl: [`${A}:rw`, `${B}:w`] } }, { "/": { data: "new", acl: [`${A}:r`] } }, undefined],
    ["anna", { "/": { acl: [`${A}:r`, `${B}:r`] } }, { "/": { data: "new", acl: [`${A}:r`] } }, `${A}:,${B}:,${A}:r`],
    ["anna", { "/": { acl: [`${B}:r`, MARKER] } }, { "/": { data: "new", acl: [`${A}:r`] } }, `${B}:,${A}:r`],
  ];

  for (const [caller, live, source, expected] of TEMPORARY_ACLS) {
    test(`from ${JSON.stringify(live)} to ${JSON.stringify(source)}, the temporary ACL for ${caller} is ${expected}`, async () => {
      const changes = planChanges(sourceOf(source), await collectTree(store("super"), await seed(live)), {
        prune: true,
      });
      const acls = temporaryAcls(changes, await callerFor(store(caller), changes)).map(({ after }) => aclText(after));
      assert.deepEqual(
        acls.map((acl) => acl.split(",").sort()),
        expected === undefined ? [] : [[...expected.split(","), MARKER].sort()],
      );
    });
  }

  /** Without the ADMIN permission, the server raises a counter by one per create, as Apache ZooKeeper does. */
  const withoutAdmin = { "/": { acl: ["world:anyone:cdrw"] } };

  for (const [live, sequence, maxSequenceSteps, multis] of [
    [{}, 2_000_000_000, 0, 1],
    [withoutAdmin, 11, 10, 2],
    [withoutAdmin, 1001, undefined, 3],
  ] as const) {
    test(`a counter is raised to ${sequence} in ${multis} multis`, async () => {
      const [root, requests] = [await seed(live), [] as string[]];
      await sync(store("anna", record(requests)), sourceOf({ "/": { sequence } }), root, { maxSequenceSteps });
      assert.match(Object.values(contentOf(root)).join(), new RegExp(`^null \\S+ ${sequence}$`));
      assert.equal(requests.filter((request) => request.startsWith("commit")).length, multis);
    });
  }

  test("a counter that another client has raised is not changed", async () => {
    const root = await seed();
    const intercept = beforeRequest(/^stat/, () => client().create(`${root}/theirs`));
    await sync(store("anna", intercept), sourceOf({ "/": { sequence: 1 } }), root);
    assert.match(`${contentOf(root)["/"]}`, / 1$/);
  });

  for (const [cause, acl, deletes, message] of [
    ["needs too many steps", "world:anyone:cdrw", false, /it is 1, .* --max-sequence-steps 11/],
    ["the caller may not raise", "world:anyone:r", false, /NoAuth/],
    ["belongs to a deleted node", "world:anyone:cdrwa", true, /the node was deleted/],
  ] as const) {
    test(`a counter that ${cause} fails the run after all other changes`, async () => {
      const root = await seed({ "/a": { acl: [acl] } });
      const intercept = beforeRequest(/^stat/, async () => deletes && client().delete(`${root}/a`));
      const source = sourceOf({ "/a": { sequence: 12 }, "/b": { acl: ["world:anyone:r"] }, "/b/c": null });
      await assert.rejects(
        sync(store("anna", intercept), source, root, { maxSequenceSteps: 10 }),
        refusal(new RegExp(`/a was not raised to 12: ${message.source}.*\nThe nodes were written`)),
      );
      assert.equal(contentOf(root)["/b"], "null world:anyone:r 1");
    });
  }

  test("a lost connection while a counter is raised stops the run", async () => {
    const run = sync(store("anna", loseRequest(/^commit/)), sourceOf({ "/": { sequence: 5 } }), await seed());
    await assert.rejects(run, refusal(/^Connection lost.\nAt least 0 of 1 /));
  });
});
