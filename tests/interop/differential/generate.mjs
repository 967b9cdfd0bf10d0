// Generates a list of operations from a seed. The list depends only on the seed and the length, so any subset of it can
// be replayed.

import { SeededRandom } from "@vivarium/core/runtime";
import { RandomChoices } from "@vivarium/test-support/random-choices";
import { openAcl } from "../lib/src/records.ts";
import * as values from "./arguments.mjs";

const slots = 5;

// ---- Request fields. `options.quota` is false where the subtree with a quota must not be touched.

/** Returns a path with random data. Quota nodes always get valid data, so that the quotas take effect. */
function pathAndData(random, path) {
  if (typeof path !== "string" || !/zookeeper_(limits|stats)/.test(path)) return { path, data: values.data(random) };
  return { path, data: random.pick(values.limits) };
}

const createFields = (random, options, flags) => ({
  ...pathAndData(random, (isSequential(flags) ? values.sequentialPath : values.anyPath)(random, options)),
  acl: values.acl(random),
  flags,
});

const isSequential = (flags) => flags === 2 || flags === 3 || flags === 6;

const createFlags = (random) =>
  random.weighted([
    [10, 0],
    [4, 1],
    [4, 2],
    [2, 3],
    [0.5, 4],
    [0.3, 5],
    [0.3, 6],
    [0.3, random.pick([-1, 7, 99, 2147483647])],
  ]);

const create = (random, options) => createFields(random, options, createFlags(random));
/**
 * Generates the fields of a createContainer. Pipelined requests never use ephemeral flags, because Apache treats such a
 * container as an ephemeral node while it is in flight.
 */
function createContainer(random, options) {
  const flags = random.chance(0.8) ? 4 : createFlags(random);
  return createFields(random, options, options?.quota === false && (flags === 1 || flags === 3) ? 4 : flags);
}

/**
 * Generates the fields of a createTTL. It never combines a negative TTL with non-TTL flags, because that crashes
 * Apache.
 */
function createTTL(random, options) {
  const fields = createFields(random, options, random.chance(0.85) ? random.pick([5, 6]) : createFlags(random));
  const ttl = values.ttl(random);
  return { ...fields, ttl: fields.flags < 5 && Number(ttl) < 0 ? 1 : ttl };
}

const deleteFields = (random, options) => ({ path: values.anyPath(random, options), version: values.version(random) });
const setData = (random, options) => ({
  ...pathAndData(random, values.anyPath(random, options)),
  version: values.version(random),
});

/** Generates the fields of a setACL. It never changes the root's ACL, so that the other operations remain possible. */
function setACL(random, options) {
  const fields = { path: values.anyPath(random, options), acl: values.acl(random), version: values.version(random) };
  return fields.path === "/" || fields.path === "" ? { ...fields, path: "/a" } : fields;
}

const pathOnly = (random) => ({ path: values.anyPath(random) });
const read = (random) => ({
  path: random.chance(0.3) ? watchedPath(random) : values.anyPath(random),
  watch: random.chance(0.5),
});
const check = deleteFields;
const nothing = () => ({});

const subOperations = [
  [8, "create", create],
  [4, "create2", create],
  [1, "createContainer", createContainer],
  [1.5, "createTTL", createTTL],
  [6, "delete", deleteFields],
  [5, "setData", setData],
  [4, "check", check],
  [0.15, "getData", read],
  [0.1, "setACL", setACL],
  [0.05, "exists", read],
  [0.05, 999, nothing],
  [0.05, "multi", multi],
].map(([weight, op, make]) => [weight, { op, make }]);

const subReads = [
  [5, "getData", read],
  [5, "getChildren", read],
  [0.1, "getChildren2", read],
  [0.1, "exists", read],
  [0.1, "create", create],
  [0.05, -11, nothing],
].map(([weight, op, make]) => [weight, { op, make }]);

/** Avoids a null ACL in a multi. It aborts Apache's decoder without consuming a zxid, and no client sends it. */
const subFields = (fields) => (fields.acl === null ? { ...fields, acl: [] } : fields);

/** Generates multi operations that succeed in sequence on a node that the first one creates. The list may be empty. */
function chain(random) {
  const parent = random.pick(["/a", "/b", "/c", "/日本"]);
  const path = `${parent}/m${random.between(0, 3)}`;
  const make = random.pick(["create", "create", "create2", "createContainer", "createTTL"]);
  const flags = { createContainer: 4, createTTL: 5 }[make] ?? random.pick([0, 0, 1]);
  const fresh = { path, data: values.data(random), acl: openAcl, flags, ttl: 3_600_000 };
  const parts = [
    { op: make, ...fresh },
    { op: "setData", path, data: values.data(random), version: 0 },
    { op: "check", path, version: random.pick([1, 1, -1]) },
    { op: "create", path: `${parent}/s-`, data: null, acl: values.acl(random) ?? [], flags: random.pick([2, 3]) },
    { op: "create2", path: `${path}/s-`, data: null, acl: openAcl, flags: 2 },
    { op: "setData", path: parent, data: values.data(random), version: -1 },
    { op: "delete", path, version: -1 },
    { op: make, ...fresh },
  ];
  // Randomly drop operations, so that later ones sometimes lack a precondition.
  return parts.filter((_part, i) => (i === 4 ? random.chance(0.2) : random.chance(i === 0 ? 0.95 : 0.75)));
}

/**
 * Generates a multi. Some come from `chain`. Half of the others use a few related paths, so that their operations
 * interact.
 */
function multi(random) {
  // Apache checks each operation against a quota, and Vivarium their net effect.
  const options = { quota: false };
  if (random.chance(0.35)) return { ops: chain(random) };
  const basePath = random.chance(0.5) ? values.path(random, options) : undefined;
  const ops = random.list(random.between(0, 6), () => {
    const { op, make } = random.weighted(subOperations);
    const fields = subFields(make(random, options));
    if (basePath !== undefined && random.chance(0.8))
      fields.path = random.pick([basePath, basePath, `${basePath}/x`, `${basePath}/x/y`]);
    return { op, ...fields };
  });
  if (random.chance(0.02)) return { ops, unfinished: true };
  return { ops };
}

const multiRead = (random) => ({
  ops: random.list(random.between(0, 5), () => {
    const { op, make } = random.weighted(subReads);
    return { op, ...make(random) };
  }),
});

/**
 * Path options for watch requests, which never use null paths. Apache either accepts those or fails midway, and no
 * client sends them.
 */
const noNull = { nulls: false };
const somePaths = (random) => random.list(random.between(0, 4), () => values.anyPath(random, noNull));
const setWatches = (random) => ({
  relativeZxid: values.zxid(random),
  // Only the first list may be null, because Apache fails midway on a later one.
  data: random.chance(0.03) ? null : somePaths(random),
  exist: somePaths(random),
  child: somePaths(random),
});
const setWatches2 = (random) => ({
  ...setWatches(random),
  persistent: somePaths(random),
  persistentRecursive: somePaths(random),
});
/** Prefers a few fixed paths, so that checkWatches and removeWatches often find a watch. */
const watchedPath = (random, options) =>
  random.chance(0.6) ? random.pick(["/", "/a", "/b", "/c", "/a/x"]) : values.anyPath(random, options);
const addWatch = (random) => ({
  path: watchedPath(random, noNull),
  mode: random.chance(0.9) ? random.between(0, 1) : random.pick([2, -1, 99]),
});
const watchType = (random) => ({
  path: watchedPath(random),
  type: random.chance(0.9) ? random.between(1, 5) : random.pick([0, 6, -1]),
});
const getEphemerals = (random) => ({
  prefixPath: random.chance(0.5) ? random.pick(["", "/", " ", null, "/a", "/a/x"]) : values.anyPath(random),
});
const reconfig = (random) => ({
  joining: random.pick([null, "server.2=127.0.0.1:1:2;3"]),
  leaving: random.pick([null, "1"]),
  newMembers: random.pick([null, "", "server.1=127.0.0.1:1:2;3"]),
  curConfigId: random.pick([-1, 0, 7]),
});

/** Requests that get their responses in order, and can therefore be pipelined. */
const pipelinable = [
  [14, "create", create],
  [6, "create2", create],
  [3, "createContainer", createContainer],
  [4, "createTTL", createTTL],
  [9, "delete", deleteFields],
  [9, "setData", setData],
  [5, "setACL", setACL],
  [6, "exists", read],
  [7, "getData", read],
  [4, "getChildren", read],
  [5, "getChildren2", read],
  [3, "getACL", pathOnly],
  [1, "sync", pathOnly],
  [1.5, "getEphemerals", getEphemerals],
  [2, "getAllChildrenNumber", pathOnly],
  [0.7, "whoAmI", nothing],
  [0.7, "ping", nothing],
  [12, "multi", multi],
  [4, "multiRead", multiRead],
  [3, "addWatch", addWatch],
  [1.5, "checkWatches", watchType],
  [2.5, "removeWatches", watchType],
  [1.5, "setWatches", setWatches],
  [2, "setWatches2", setWatches2],
  [0.4, "reconfig", reconfig],
].map(([weight, name, make]) => [weight, { name, make }]);

function call(random, options) {
  const { name, make } = random.weighted(pipelinable);
  return { name, fields: make(random, options) };
}

// ---- Operations: lists of one or more steps.

const oneCall = (random, slot) => [{ kind: "call", slot, ...call(random) }];

/** Pipelines several requests in one write. It avoids quotas, whose usage in Apache depends on timing while writes are in flight. */
function burst(random, slot) {
  return [{ kind: "burst", slot, calls: random.list(random.between(2, 12), () => call(random, { quota: false })) }];
}

/** Generates a request that is truncated, has trailing bytes or is partly overwritten. */
function malformedRequest(random, slot) {
  const step = { kind: "call", slot, mayClose: true, ...call(random) };
  const other = call(random);
  return [
    random.weighted([
      [5, { ...step, cut: random.between(1, random.chance(0.5) ? 4 : 40) }],
      [2, { ...step, extra: random.pick(["00", "ffffffff", "0000000100"]) }],
      [5, { ...step, patch: { at: random.between(0, random.chance(0.5) ? 4 : 30), hex: random.pick(badBytes) } }],
      [1, { ...step, as: other.name, fields: other.fields }],
      [1, { ...step, xid: random.pick([0, -3, -5, 2147483647, -2147483648, 1]) }],
    ]),
  ];
}

const badBytes = ["ff", "80", "ffffffff", "fffffffe", "7fffffff", "00100001", "80000000", "00000000", "00000001", "c3"];

const unknownOps = [0, 10, 13, 23, 50, 99, 108, 1000, -1, -2, -12, 2147483647];
const unknown = (random, slot) => [
  {
    kind: "call",
    slot,
    name: random.pick(unknownOps),
    as: "check",
    fields: check(random),
    mayClose: true,
    closes: true,
  },
];

const auth = (random, slot) => [
  { kind: "call", slot, name: "auth", fields: random.pick(values.credentials), mayClose: true },
];
const badAuth = (random, slot) => [
  { kind: "call", slot, name: "auth", fields: random.pick(values.badCredentials), mayClose: true, closes: true },
];

const sasl = (random, slot) => [
  {
    kind: "call",
    slot,
    name: "sasl",
    fields: { token: random.pick([null, { hex: "" }, { hex: "00ff" }]) },
    mayClose: true,
    closes: true,
  },
];

const badFrames = [
  "ffffffff",
  "80000000",
  "7fffffff",
  "00100000",
  "00000000",
  "0000000100",
  "000000040000000100",
  "00000006000000010000",
];
const bytes = (random, slot) => [{ kind: "bytes", slot, hex: random.pick(badFrames) }];

const renewal = (random) => ({
  zxid: random.pick(["seen", "zero"]),
  keep: random.chance(0.4),
  old: random.chance(0.3),
  readOnly: random.chance(0.3),
});

const timeOut = (random) => (random.chance(0.3) ? random.pick([3_600_001, 6_000_000, 2_147_483_647]) : 3_600_000);

/** Connects with a new or resumed session, takes over another connection's session, or is rejected and retries. */
function connect(random, slot) {
  const base = { kind: "connect", slot, ...renewal(random), timeOut: timeOut(random) };
  const wrongPassword = random.pick([
    null,
    { hex: "" },
    { hex: "00".repeat(16) },
    { hex: "01".repeat(16) },
    { hex: "0102" },
  ]);
  const resumeStep = { ...base, session: "own" };
  return random.weighted([
    [3, [{ ...base, session: "new" }]],
    [6, [resumeStep]],
    [3, [{ ...base, session: { of: random.between(0, slots - 1) } }]],
    [1, [{ ...base, session: "unknown", passwd: random.chance(0.5) ? "right" : wrongPassword }]],
    [2, [{ ...resumeStep, passwd: wrongPassword }, resumeStep]],
    [1, [{ ...resumeStep, zxid: "ahead" }, resumeStep]],
    [1, [{ kind: "call", slot, name: "closeSession" }, resumeStep]],
  ]);
}

const drop = (_random, slot) => [{ kind: "drop", slot }];
const closeSession = (_random, slot) => [{ kind: "call", slot, name: "closeSession" }];
const expire = (random, slot) => [{ kind: "expire", slot, path: `/dying-${random.between(0, 9)}` }];

const quotaRoots = ["/q", "/q", "/q/x"];

/** Creates a quota's nodes in zkCli's order, or updates, deletes or exercises a quota. */
function quota(random, slot) {
  const root = `/zookeeper/quota${random.pick(quotaRoots)}`;
  const write = (name, fields) => ({ kind: "call", slot, name, fields });
  const limits = { path: `${root}/zookeeper_limits`, data: random.pick(values.limits) };
  const stats = { path: `${root}/zookeeper_stats`, data: "count=0,bytes=0" };
  return random.weighted([
    [
      6,
      [
        write("create", { path: "/q", data: values.data(random) }),
        write("create", { path: "/zookeeper/quota/q" }),
        write("create", { path: root }),
        write("create", limits),
        write("create", stats),
      ],
    ],
    [3, [write("setData", limits)]],
    [1, [write("delete", { path: limits.path }), write("delete", { path: stats.path })]],
    [1, [write("delete", { path: random.pick([limits, stats]).path })]],
    [4, [write("getData", { path: stats.path, watch: random.chance(0.3) })]],
    [4, [write("create", { path: `${random.pick(["/q", "/q/x"])}/n-`, flags: 2, data: values.data(random) })]],
    [2, [write("setData", { path: random.pick(["/q", "/q/x"]), data: values.data(random) })]],
  ]);
}

/** Sets, checks and removes a watch, then checks it again. Another request may come in between. */
function watchLifecycle(random, slot) {
  const path = watchedPath(random, noNull);
  const [name, fields, type] = random.pick([
    ["addWatch", { mode: 0 }, 4],
    ["addWatch", { mode: 1 }, 5],
    ["getData", { watch: true }, 2],
    ["getChildren", { watch: true }, 1],
    ["exists", { watch: true }, 2],
  ]);
  const watchRequest = (opName, typeOf) => ({ kind: "call", slot, name: opName, fields: { path, type: typeOf } });
  const steps = [
    { kind: "call", slot, name, fields: { path, ...fields } },
    watchRequest("checkWatches", random.chance(0.7) ? type : random.between(1, 5)),
    ...(random.chance(0.5) ? oneCall(random, random.between(0, slots - 1)) : []),
    watchRequest("removeWatches", random.chance(0.7) ? type : random.between(1, 5)),
    watchRequest("checkWatches", 3),
  ];
  return steps.filter(() => random.chance(0.85));
}

/** @type {[weight: number, generate: Function][]} */
const operations = [
  [100, oneCall],
  [2, watchLifecycle],
  [9, burst],
  [7, malformedRequest],
  [0.7, unknown],
  [5, auth],
  [0.7, badAuth],
  [0.3, sasl],
  [0.5, bytes],
  [3.5, connect],
  [0.7, drop],
  [1, closeSession],
  [0.06, expire],
  [5, quota],
];

/** The number of operations in a step. Each request of a burst counts as one. */
export const weightOf = (step) => (step.kind === "burst" ? step.calls.length : 1);

const multiParts = new Set(["create", "create2", "createContainer", "createTTL", "delete", "setData", "check"]);
const isReadablePart = ({ op, path, flags = 0 }) =>
  multiParts.has(op) && path !== null && flags >= 0 && flags <= (op === "createTTL" ? 6 : 4);
const isReadableCall = ({ name, fields }) =>
  name !== "multi" || (!fields.unfinished && fields.ops.every(isReadablePart));

/** Removes writes that cannot be decoded from a step. Returns undefined if nothing is left. */
function readable(step) {
  if (step.kind === "burst") {
    const calls = step.calls.filter(isReadableCall);
    return calls.length === 0 ? undefined : { ...step, calls };
  }
  const isDamaged = ["cut", "extra", "patch", "as"].some((key) => step[key] !== undefined);
  return step.kind === "call" && (isDamaged || !isReadableCall(step)) ? undefined : step;
}

/**
 * Generates at least `ops` operations. `isReadable` then removes the writes that cannot be decoded, because an Apache
 * leader stops responding to writes after receiving one.
 * @param {{seed: number, ops: number, isReadable?: boolean}} options
 * @returns {import("./executor.mjs").Operation[]}
 */
export function generate({ seed, ops, isReadable = false }) {
  const random = new RandomChoices(new SeededRandom(seed));
  const steps = [];
  for (let count = 0; count < ops;) {
    const slot = random.between(0, slots - 1);
    const generated = random.weighted(operations)(random, slot);
    steps.push(...generated);
    for (const step of generated) count += weightOf(step);
  }
  return isReadable ? steps.flatMap((step) => readable(step) ?? []) : steps;
}
