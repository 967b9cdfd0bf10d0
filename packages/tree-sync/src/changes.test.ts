import assert from "node:assert/strict";
import { test } from "node:test";
import { checkChanges, overwrites, planChanges } from "./changes.ts";
import type { LiveEntry, LiveTree } from "./live-tree.ts";
import { changeText, MARKER, refusal, sourceOf, type Tree } from "./testing/trees.ts";

interface Case {
  readonly source: Tree;
  readonly ancestors?: Tree;
  readonly live?: Tree;
  readonly liveAncestors?: Tree;
  readonly more?: Partial<LiveTree>;
  readonly prune?: boolean;
  readonly noPreserveRoot?: boolean;
}

function liveEntries(tree: Tree): Map<string, LiveEntry> {
  return new Map(
    [...sourceOf(tree).entries].map(([key, { data, acl, sequence = 0 }]) => [
      key,
      {
        data,
        acl: acl ?? [{ perms: 31, id: { scheme: "world", id: "anyone" } }],
        stat: { czxid: 1, version: 0, aversion: 0, cversion: 2 * sequence, numChildren: 0 },
      },
    ]),
  );
}

function plan({ source, ancestors, live = {}, liveAncestors = {}, more, prune = false, noPreserveRoot }: Case) {
  const tree: LiveTree = {
    root: "/top/app",
    entries: liveEntries(live),
    ancestors: liveEntries(liveAncestors),
    skipped: new Map(),
    missingAncestors: [],
    ancestorSequence: 0,
    ...more,
  };
  const changes = planChanges(sourceOf(source, ancestors), tree, { prune });
  checkChanges(changes, tree, { noPreserveRoot });
  return changes;
}

const READ_ONLY = ["world:anyone:r"];
const TEMPORARY = ["world:anyone:r", "ip:127.0.0.1:ca", MARKER];
const MASKED = ["digest:anna:x:r"];
const root = { "/": null };
const unchanged = { source: root, live: root };

const PLANS: [title: string, input: Case, expected: string[]][] = [
  ["equal trees need no change", { source: { "/": "x" }, live: { "/": "x" } }, []],
  ["an empty source creates no parent", { source: {}, more: { missingAncestors: ["/top"] } }, []],
  [
    "parents are created before their children",
    { source: { "/a/b": "x" }, more: { missingAncestors: ["/top"] } },
    ["create /top", "create /top/app", "create /top/app/a", "create /top/app/a/b"],
  ],
  ["null differs from empty data", { source: { "/": "" }, live: root }, ["set /top/app"]],
  ["data of the same length is compared", { source: { "/": "ab" }, live: { "/": "ac" } }, ["set /top/app"]],
  ["longer data is a change", { source: { "/": "ab" }, live: { "/": "a" } }, ["set /top/app"]],
  ["omitted data is kept", { source: { "/": { acl: READ_ONLY } }, live: { "/": "x" } }, ["acl /top/app"]],
  ["an omitted ACL is kept", { source: root, live: { "/": { acl: READ_ONLY } } }, []],
  ["an implied parent is kept", { source: { "/a": null }, live: { "/": "x", "/a": null }, prune: true }, []],
  [
    "the order of ACL entries does not matter",
    {
      source: { "/": { acl: ["ip:1.1.1.1:r", "ip:2.2.2.2:r"] } },
      live: { "/": { acl: ["ip:2.2.2.2:r", "ip:1.1.1.1:r"] } },
    },
    [],
  ],
  [
    "a writable node gets its data before its ACL",
    { source: { "/": { data: "x", acl: READ_ONLY } }, live: root },
    ["set /top/app", "acl /top/app"],
  ],
  [
    "a read-only node gets its ACL before its data",
    { source: { "/": { data: "x", acl: ["world:anyone:rw"] } }, live: { "/": { acl: ["world:anyone:ra"] } } },
    ["acl /top/app", "set /top/app"],
  ],
  ["other nodes stay without prune", { source: root, live: { ...root, "/a": null } }, []],
  [
    "prune deletes children first, and never the root",
    { source: {}, live: { ...root, "/a": null, "/a/b": null }, prune: true },
    ["delete /top/app/a/b", "delete /top/app/a"],
  ],
  [
    "a counter is raised",
    { source: { "/": { sequence: 5 } }, live: { "/": { sequence: 4 } } },
    ["sequence /top/app 5"],
  ],
  ["a counter is never lowered", { source: { "/": { sequence: 3 } }, live: { "/": { sequence: 4 } } }, []],
  [
    "new children count towards a counter",
    { source: { "/": { sequence: 5 }, "/a": null }, live: { "/": { sequence: 4 } } },
    ["create /top/app/a"],
  ],
  [
    "existing children do not count twice",
    { source: { "/": { sequence: 5 }, "/a": null }, live: { "/": { sequence: 4 }, "/a": null } },
    ["sequence /top/app 5"],
  ],
  [
    "the highest name implies a counter",
    { source: { "/a0000000008": null, "/b0000000002": null }, live: root },
    ["create /top/app/a0000000008", "create /top/app/b0000000002", "sequence /top/app 9"],
  ],
  ["a timestamp implies no counter", { source: { "/1700000000": null }, live: root }, ["create /top/app/1700000000"]],
  [
    "a new sequential root raises the counter of its parent",
    { source: root, more: { root: "/e0000000004", ancestorSequence: 3 } },
    ["create /e0000000004", "sequence / 5"],
  ],
  [
    "a parent whose counter is high enough is not changed",
    { source: root, more: { root: "/e0000000004", ancestorSequence: 4 } },
    ["create /e0000000004"],
  ],
  ["an existing root leaves its parent alone", { ...unchanged, more: { root: "/e0000000004" } }, []],
  [
    "a missing ancestor gets the counter of the source",
    { source: root, ancestors: { "/top": { acl: READ_ONLY, sequence: 3 } }, more: { missingAncestors: ["/top"] } },
    ["create /top", "create /top/app", "sequence /top 3"],
  ],
  [
    "an existing ancestor keeps its data and ACL",
    { ...unchanged, ancestors: { "/top": { data: "x", acl: READ_ONLY } }, liveAncestors: { "/top": null } },
    [],
  ],
  [
    "an existing ancestor gets a higher counter",
    { ...unchanged, ancestors: { "/top": { sequence: 3 } }, liveAncestors: { "/top": { sequence: 2 } } },
    ["sequence /top 3"],
  ],
  [
    "an ancestor with a temporary ACL gets only its final ACL",
    {
      ...unchanged,
      ancestors: { "/top": { data: "x", acl: READ_ONLY } },
      liveAncestors: { "/top": { acl: TEMPORARY } },
    },
    ["acl /top"],
  ],
  [
    "an inaccessible ancestor that needs no temporary ACL is ignored",
    { ...unchanged, ancestors: { "/top": { acl: ["ip:1.1.1.1:c"] } } },
    [],
  ],
  [
    "the data of / can be set",
    { source: { "/": "x" }, live: root, more: { root: "/" }, noPreserveRoot: true },
    ["set /"],
  ],
  [
    "/zookeeper is an ordinary node in a chroot",
    { source: { "/": "x" }, live: root, more: { root: "/zookeeper", hasChroot: true } },
    ["set /zookeeper"],
  ],
  [
    "a skipped node does not prevent other changes",
    { source: { "/": "x" }, live: root, prune: true, more: { skipped: new Map([["/top/app/a", "ephemeral"]]) } },
    ["set /top/app"],
  ],
  [
    "a node with a masked hash can get new data",
    { source: { "/": "x" }, live: { "/": { acl: MASKED } } },
    ["set /top/app"],
  ],
];

for (const [title, input, expected] of PLANS)
  test(`plan: ${title}`, () => assert.deepEqual(plan(input).map(changeText), expected));

const REFUSALS: [title: string, input: Case, message: RegExp][] = [
  [
    "overwriting a node of the server",
    { source: { "/": "x" }, live: root, more: { root: "/zookeeper/config" } },
    /\/zookeeper\/config belongs to the server/,
  ],
  [
    "replacing an ephemeral node",
    { source: { "/a": "x" }, live: root, more: { skipped: new Map([["/top/app/a", "ephemeral"]]) } },
    /\/top\/app\/a is ephemeral, so it cannot be replaced or removed. Stop the client/,
  ],
  [
    "deleting the parent of an unreadable node",
    {
      source: root,
      live: { ...root, "/a": null },
      prune: true,
      more: { skipped: new Map([["/top/app/a/b", "not readable with your permissions"]]) },
    },
    /\/top\/app\/a\/b is not readable with your permissions, so it cannot be replaced or removed.$/,
  ],
  ["overwriting from the root", { source: { "/": "x" }, live: root, more: { root: "/" } }, /--no-preserve-root/],
  ["creating a node with a masked hash", { source: { "/": { acl: MASKED } } }, /masked password hash/],
  [
    "taking two masked hashes for equal",
    { source: { "/": { acl: MASKED } }, live: { "/": { acl: MASKED } } },
    /masked password hash/,
  ],
  ["keeping a temporary ACL", { source: root, live: { "/": { acl: TEMPORARY } } }, /\/top\/app has a temporary ACL/],
  [
    "keeping the temporary ACL of an implied parent",
    { source: { "/a": null }, live: { "/": { acl: TEMPORARY } } },
    /\/top\/app has a temporary ACL/,
  ],
  [
    "an inaccessible ancestor that may have a temporary ACL for its children",
    { ...unchanged, ancestors: { "/top": { acl: ["ip:1.1.1.1:rd"] } } },
    /cannot check whether \/top has/,
  ],
  [
    "an inaccessible ancestor that may have a temporary ACL for its counter",
    { ...unchanged, ancestors: { "/top": { acl: ["ip:1.1.1.1:cr"], sequence: 3 } } },
    /cannot check whether \/top has/,
  ],
];

for (const [title, input, message] of REFUSALS)
  test(`a plan refuses ${title}`, () => assert.throws(() => plan(input), refusal(message)));

test("only a change to existing data, a final ACL or a delete overwrites", () => {
  const changes = plan({
    source: { "/": { acl: READ_ONLY, sequence: 9 }, "/a": { data: "x", acl: READ_ONLY }, "/new": null },
    live: { "/": { acl: TEMPORARY }, "/a": null, "/old": null },
    prune: true,
  });
  assert.equal(changes.length, 6);
  assert.deepEqual(changes.filter(overwrites).map(changeText), [
    "set /top/app/a",
    "acl /top/app/a",
    "delete /top/app/old",
  ]);
});
