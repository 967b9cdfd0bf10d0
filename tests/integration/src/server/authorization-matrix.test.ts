// The authorization matrix of the client protocol: every op code, for every kind of caller, with and without required
// authentication, in and outside a tenant, on the leader and through a follower. The matrix of the HTTP ports is in
// ../cli/authorization-matrix.test.ts.
//
// The cases are generated from `OpCode`, so a new op code fails until it has an expectation. The expectations are
// written here by hand and are not derived from the server's own tables.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type Codec, decode, encode, int } from "@vivarium/core/jute";
import {
  type ACL,
  AddWatchMode,
  CONFIG_PATH,
  CreateMode,
  CreateRequest,
  ExtendedMultiReadRequest,
  ExtendedOp,
  errorName,
  FilteredListRequest,
  FindChildrenRequest,
  GetEphemeralsRequest,
  GetEventsRequest,
  ListChildrenRequest,
  ListFilter,
  ListWaitersRequest,
  ListWithDataRequest,
  type MultiOp,
  MultiRequest,
  OPEN_ACL_UNSAFE,
  OpCode,
  PathRequest,
  Perms,
  permsOf,
  ROLES_PATH,
  SaslToken,
  SetWatches,
  SetWatches2,
  TENANTS_PATH,
  VirtualPath,
  WatchedPathRequest,
  WatcherRequest,
  WatcherType,
} from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Client } from "@vivarium/core/sasl";
import type { Packet, RawClient, Request } from "@vivarium/test-support";
import * as probe from "@vivarium/test-support";
import { Ensemble } from "../../../../packages/server/src/ensemble/testing/ensemble.ts";
import type { Member, Settings } from "../../../../packages/server/src/ensemble/testing/member.ts";
import { addTenant } from "../../../../packages/server/src/service/testing/tenant-requests.ts";

const { READ, WRITE, CREATE, DELETE, ADMIN } = Perms;
const DATA = "classified-data";
const CHILD = "classified-name";

/** The permissions of each user on the protected nodes. The last five users test individual permissions. */
const USERS = {
  wrong: "",
  reader: "r",
  owner: "cdrwa",
  writer: "w",
  creator: "c",
  deleter: "d",
  admin: "a",
  blind: "cdwa",
};
type User = keyof typeof USERS;
const digestOf = (user: string) => `${user}:${createHash("sha1").update(`${user}:secret`).digest("base64")}`;
/** The password hash in the ACLs, which only ADMIN permission may reveal. */
const HASH = digestOf("blind");
const SECRETS = [DATA, CHILD, HASH];

interface Expectation {
  readonly name?: string;
  /**
   * Builds the request. `node` is a protected node that holds DATA, and has the ephemeral child CHILD of another
   * session. `firstZxid` is at or before the creation of `node`.
   */
  request(node: string, firstZxid?: number): Request;
  /**
   * The caller needs one of these permissions. "session" means that any session may send the request, and "nothing"
   * that the request is part of authentication.
   */
  readonly needs: number | "session" | "nothing";
  /** The error code for a caller with the permission. Default OK. */
  readonly allowed?: string;
  /** The error code for a caller without it. Default NOAUTH. */
  readonly refused?: string;
  /** The error code for a caller that is not a member of the node's tenant, if it differs. */
  readonly barred?: string;
  /**
   * The secrets that the reply to an allowed request contains. A refused request reveals nothing, changes nothing and
   * sets no watch.
   */
  readonly reveals?: readonly string[];
  readonly changesTree?: true;
  readonly notifies?: true;
  /** Whether the connection first opts in to the extended parts of multi and multiRead. */
  readonly optsIn?: true;
}

const encodeRequest = <T>(type: number, codec: Codec<T>, body: T): Request => probe.raw(type, encode(codec, body));
const setWatchesBody = (overrides: Partial<SetWatches2>): SetWatches2 => ({
  relativeZxid: 0,
  dataWatches: [],
  existWatches: [],
  childWatches: [],
  persistentWatches: [],
  persistentRecursiveWatches: [],
  ...overrides,
});
const write = (needs: number, request: Expectation["request"]): Expectation => ({ needs, request, changesTree: true });
/**
 * The expectation for an operation inside a multi. A multi reports NOAUTH in its results, while the reply header has
 * OK.
 */
const inMulti = (name: string, needs: number, op: (node: string) => MultiOp): Expectation => ({
  name,
  needs,
  refused: "OK",
  changesTree: true,
  // The first operation is open to every caller, and must be rolled back when the second is refused.
  request: (node) =>
    probe.multi({ type: OpCode.setData, path: "/open", data: Buffer.from(node), version: -1 }, op(node)),
});
const watch = (name: string, request: Expectation["request"]): Expectation => ({
  name,
  request,
  needs: READ,
  refused: "OK",
  notifies: true,
});
const setWatchesCases = (type: number, codec: Codec<SetWatches2> | Codec<SetWatches>) =>
  (["dataWatches", "existWatches", "childWatches"] as const).map((list) =>
    watch(list, (node) => encodeRequest(type, codec as Codec<SetWatches2>, setWatchesBody({ [list]: [node] }))),
  );
const keeperList = (path: string) => ({
  path,
  watch: true,
  filter: ListFilter.ephemeral,
  withStat: true,
  withData: true,
});
const notForClients = (request: Expectation["request"]): Expectation[] => [
  { request, needs: "session", allowed: "UNIMPLEMENTED" },
];

const EXPECTATIONS: Record<keyof typeof OpCode, readonly Expectation[]> = {
  create: [write(CREATE, (node) => probe.create(`${node}/new`))],
  create2: [write(CREATE, (node) => encodeRequest(OpCode.create2, CreateRequest, probe.createBody(`${node}/new`)))],
  createContainer: [write(CREATE, (node) => probe.createContainer(`${node}/new`))],
  createTTL: [write(CREATE, (node) => probe.createTTL(`${node}/new`, 1e9))],
  delete: [write(DELETE, (node) => probe.remove(`${node}/${CHILD}`))],
  setData: [write(WRITE, (node) => probe.setData(node, "new"))],
  setACL: [write(ADMIN, (node) => probe.setACL(node, OPEN_ACL_UNSAFE))],
  reconfig: [write(WRITE, () => probe.reconfig({ joiningServers: "server.9=10.0.0.9:2888:3888:observer;2181" }))],
  multi: [
    inMulti("create", CREATE, (node) => ({ type: OpCode.create, ...probe.createBody(`${node}/new`) })),
    inMulti("delete", DELETE, (node) => ({ type: OpCode.delete, path: `${node}/${CHILD}`, version: -1 })),
    inMulti("setData", WRITE, (path) => ({ type: OpCode.setData, path, data: null, version: -1 })),
    inMulti("check", READ, (path) => ({ type: OpCode.check, path, version: 0 })),
    ...[
      inMulti("checkNotExists", READ, (node) => probe.checkNotExists(node, 7)),
      inMulti("createIfNotExists", CREATE, (node) => probe.createIfNotExists(`${node}/container`)),
      inMulti("removeRecursive", DELETE, (node) => probe.removeRecursive(`${node}/${CHILD}`)),
    ].map((expectation): Expectation => ({ ...expectation, optsIn: true })),
  ],

  exists: [{ needs: READ, request: (node) => probe.exists(node, true), notifies: true }],
  getData: [{ needs: READ, request: (node) => probe.getData(node, true), reveals: [DATA], notifies: true }],
  getChildren: [{ needs: READ, request: (node) => probe.getChildren(node, true), reveals: [CHILD], notifies: true }],
  getChildren2: [
    {
      needs: READ,
      request: (path) => encodeRequest(OpCode.getChildren2, WatchedPathRequest, { path, watch: true }),
      reveals: [CHILD],
      notifies: true,
    },
  ],
  getAllChildrenNumber: [
    { needs: READ, request: (path) => encodeRequest(OpCode.getAllChildrenNumber, PathRequest, { path }) },
  ],
  getACL: [
    { needs: READ | ADMIN, request: (path) => encodeRequest(OpCode.getACL, PathRequest, { path }), reveals: [HASH] },
  ],
  multiRead: [
    {
      needs: READ,
      refused: "OK",
      reveals: [DATA, CHILD],
      request: (path) =>
        encodeRequest(OpCode.multiRead, MultiRequest, [
          { type: OpCode.getData, path, watch: false },
          { type: OpCode.getChildren, path, watch: false },
        ]),
    },
    {
      name: "extended",
      optsIn: true,
      needs: READ,
      refused: "OK",
      reveals: [DATA, CHILD],
      notifies: true,
      request: (path) =>
        encodeRequest(OpCode.multiRead, ExtendedMultiReadRequest, [
          { type: OpCode.exists, path, watch: true },
          { type: OpCode.getData, path, watch: true },
          { type: OpCode.getChildren, path, watch: true },
          { type: OpCode.getChildren2, path, watch: true },
          { type: ExtendedOp.filteredList, ...keeperList(path) },
          { type: ExtendedOp.listWithData, ...keeperList(path) },
        ]),
    },
  ],

  setWatches: setWatchesCases(OpCode.setWatches, SetWatches),
  setWatches2: [
    ...setWatchesCases(OpCode.setWatches2, SetWatches2),
    watch("persistent", (node) =>
      encodeRequest(OpCode.setWatches2, SetWatches2, setWatchesBody({ persistentWatches: [node] })),
    ),
    watch("recursive", (node) =>
      encodeRequest(OpCode.setWatches2, SetWatches2, setWatchesBody({ persistentRecursiveWatches: [node] })),
    ),
  ],
  addWatch: [
    { ...watch("persistent", (node) => probe.addWatch(node, AddWatchMode.PERSISTENT)), barred: "NOAUTH" },
    watch("recursive", () => probe.addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE)),
  ],

  // These concern only the caller's own session. Another session watches the node and owns an ephemeral node below it.
  checkWatches: [
    {
      needs: "session",
      allowed: "NOWATCHER",
      barred: "NOAUTH",
      request: (path) => encodeRequest(OpCode.checkWatches, WatcherRequest, { path, type: WatcherType.Any }),
    },
  ],
  removeWatches: [
    {
      needs: "session",
      allowed: "NOWATCHER",
      barred: "OK",
      request: (path) => encodeRequest(OpCode.removeWatches, WatcherRequest, { path, type: WatcherType.Any }),
    },
  ],
  getEphemerals: [
    {
      needs: "session",
      request: (prefixPath) => encodeRequest(OpCode.getEphemerals, GetEphemeralsRequest, { prefixPath }),
    },
  ],
  sync: [{ needs: "session", request: probe.sync }],
  ping: [{ needs: "session", request: () => probe.ping }],
  whoAmI: [{ needs: "session", request: () => probe.raw(OpCode.whoAmI) }],
  closeSession: [{ needs: "session", request: () => probe.closeSession }],
  auth: [{ needs: "nothing", request: () => probe.auth("digest", "owner:guessed") }],
  sasl: [{ needs: "nothing", request: () => encodeRequest(OpCode.sasl, SaslToken, { token: new Uint8Array(0) }) }],

  // The leader deletes containers without an ACL check, so a client must not be able to send this request.
  deleteContainer: notForClients((node) => probe.deleteContainer(`${node}/container`)),
  check: notForClients(probe.check),
  createSession: notForClients(() => encodeRequest(OpCode.createSession, int, 10_000)),
  notification: notForClients(() => probe.raw(OpCode.notification)),
  error: notForClients(() => encodeRequest(OpCode.error, int, 0)),
};

const EXTENDED_EXPECTATIONS: Record<keyof typeof ExtendedOp, readonly Expectation[]> = {
  listChildren: [
    { name: "first page", afterCzxid: -1, maxCzxid: -1 },
    { name: "later page", afterCzxid: 1, maxCzxid: -1 },
  ].map(({ name, ...position }) => ({
    name,
    needs: READ,
    reveals: [CHILD],
    notifies: true,
    request: (path) =>
      encodeRequest(ExtendedOp.listChildren, ListChildrenRequest, {
        path,
        ...position,
        afterName: "",
        limit: 10,
        watch: true,
      }),
  })),
  listWaiters: [
    {
      needs: READ,
      reveals: [CHILD],
      notifies: true,
      request: (path) =>
        encodeRequest(ExtendedOp.listWaiters, ListWaitersRequest, {
          path,
          watch: true,
          kinds: ["-"],
          ownPrefix: CHILD.slice(0, 1),
          after: 0,
          before: 0,
        }),
    },
  ],
  findChildren: [
    { needs: READ, request: (path) => encodeRequest(ExtendedOp.findChildren, FindChildrenRequest, { path, id: "1" }) },
  ],
  getLifetime: [{ needs: READ, request: (path) => encodeRequest(ExtendedOp.getLifetime, PathRequest, { path }) }],
  checkNotExists: [{ needs: READ, allowed: "NODEEXISTS", request: (node) => probe.alone(probe.checkNotExists(node)) }],
  createIfNotExists: [
    write(CREATE, (node) => probe.alone(probe.createIfNotExists(`${node}/new`))),
    { name: "existing", needs: CREATE, request: (node) => probe.alone(probe.createIfNotExists(`${node}/container`)) },
  ],
  removeRecursive: [
    write(DELETE, (node) => probe.alone(probe.removeRecursive(`${node}/${CHILD}`))),
    { name: "missing", needs: DELETE, request: (node) => probe.alone(probe.removeRecursive(`${node}/missing`)) },
  ],
  getEvents: (["persistentPaths", "recursivePaths"] as const).map((list) => ({
    name: list,
    needs: READ,
    refused: "OK",
    reveals: [CHILD],
    request: (node, fromZxid = 0) => {
      const paths = { persistentPaths: [], recursivePaths: [], [list]: [`${node}/${CHILD}`] };
      const start = { fromZxid, fromChange: 0, maxReplyBytes: 1 << 20 };
      return encodeRequest(ExtendedOp.getEvents, GetEventsRequest, { ...start, ...paths });
    },
  })),

  filteredList: [
    {
      needs: READ,
      request: (node) => encodeRequest(ExtendedOp.filteredList, FilteredListRequest, keeperList(node)),
      reveals: [CHILD],
      notifies: true,
    },
  ],
  listWithData: [
    {
      needs: READ,
      request: (node) => encodeRequest(ExtendedOp.listWithData, ListWithDataRequest, keeperList(node)),
      reveals: [CHILD],
      notifies: true,
    },
  ],
  openStream: [{ needs: "session", request: () => probe.openStream() }],

  // These wrap the writes that one server forwards to another.
  extendedWrite: notForClients(() => probe.raw(ExtendedOp.extendedWrite)),
  streamWrite: notForClients(() => probe.raw(ExtendedOp.streamWrite)),
};

interface Caller {
  readonly user?: User;
  readonly scheme?: "digest" | "sasl";
}

interface Mode {
  readonly settings: Settings;
  readonly requiredScheme?: Caller["scheme"];
  readonly callers: readonly Caller[];
}

const MAIN_USERS = ["wrong", "reader", "owner"] as const;
const callers = (scheme: "digest" | "sasl", users: readonly User[]) => users.map((user) => ({ user, scheme }));
const MODES: Record<string, Mode> = {
  "optional authentication": { settings: {}, callers: [{}, ...callers("digest", Object.keys(USERS) as User[])] },
  "required SASL": {
    settings: { sessionRequireClientSASLAuth: true },
    requiredScheme: "sasl",
    callers: [{}, ...callers("sasl", MAIN_USERS), ...callers("digest", ["owner"])],
  },
  "an enforced scheme": {
    settings: { "enforce.auth.enabled": true, "enforce.auth.schemes": "digest" },
    requiredScheme: "digest",
    callers: [{}, ...callers("digest", MAIN_USERS), ...callers("sasl", ["owner"])],
  },
};

const GRANTS = Object.entries(USERS).filter(([, letters]) => letters !== "");
const PROTECTED_ACL: ACL[] = GRANTS.flatMap(([user, letters]) => [
  { perms: permsOf(letters) ?? 0, id: { scheme: "digest", id: digestOf(user) } },
  { perms: permsOf(letters) ?? 0, id: { scheme: "sasl", id: user } },
]);
const ROLES = Object.fromEntries([
  ["everyone", { members: ["world:anyone"], paths: { "/open": "w" } }],
  ...GRANTS.map(([user, letters]) => [
    user,
    { members: [`digest:${digestOf(user)}`, `sasl:${user}`], paths: { "/case-*/**": letters, [CONFIG_PATH]: letters } },
  ]),
]);

interface Protection {
  readonly acl: ACL[];
  readonly roles?: object;
  /** If set, the nodes belong to a tenant with these members. */
  readonly members?: readonly User[];
  /** Default: those of the mode. */
  readonly callers?: readonly Caller[];
}

const PROTECTIONS: Record<string, Protection> = {
  ACLs: { acl: PROTECTED_ACL },
  roles: { acl: [...OPEN_ACL_UNSAFE, ...PROTECTED_ACL], roles: ROLES },
  "a tenant's boundary": {
    acl: [...OPEN_ACL_UNSAFE, ...PROTECTED_ACL],
    members: ["owner"],
    // The ACL names "reader", who is not a member.
    callers: [{}, ...callers("digest", ["reader", "owner"]), ...callers("sasl", ["owner"])],
  },
  "ACLs in a tenant": {
    acl: PROTECTED_ACL,
    members: ["reader", "blind"],
    callers: callers("digest", ["reader", "blind"]),
  },
};

async function createTenant(root: RawClient, users: readonly User[]): Promise<void> {
  const members = users.flatMap((user) => [
    { scheme: "digest", id: digestOf(user) },
    { scheme: "sasl", id: user },
  ]);
  for (const request of [probe.create(TENANTS_PATH), probe.create("/tenant"), addTenant("tenant", { members })])
    assert.equal(await root.outcome(request), "OK");
}

async function startEnsemble(settings: Settings): Promise<Ensemble> {
  const ensemble = new Ensemble({
    settings: {
      reconfigEnabled: true,
      extendedTypesEnabled: true,
      maxSessionTimeout: 3_600_000,
      "java.security.auth.login.config": "/jaas.conf",
      "DigestAuthenticationProvider.superDigest": digestOf("root"),
      ...settings,
    },
  });
  const users = [...Object.keys(USERS), "root"].map((user) => `user_${user}="secret"`).join(" ");
  for (const member of ensemble.members) {
    await member.write(
      "/jaas.conf",
      `Server { org.apache.zookeeper.server.auth.DigestLoginModule required ${users}; };`,
    );
    await member.start();
  }
  await ensemble.waitUntilServing();
  return ensemble;
}

async function logIn(client: RawClient, scheme: "digest" | "sasl", user: string): Promise<void> {
  if (scheme === "digest") return assert.equal(await client.outcome(probe.auth("digest", `${user}:secret`)), "OK");
  const random = new SeededRandom(1);
  const login = new DigestMd5Client({ user, password: "secret", service: "zookeeper", host: "zk-sasl-md5", random });
  for (let token = login.respond(new Uint8Array(0)); token !== null;) {
    const { body } = await client.call(encodeRequest(OpCode.sasl, SaslToken, { token }));
    token = login.respond(decode(SaslToken, body).token ?? new Uint8Array(0));
  }
}

interface Observation {
  readonly err: string;
  readonly reveals: readonly string[];
  readonly changesTree: boolean;
  readonly notifies: boolean;
}

function expected(
  expectation: Expectation,
  caller: Caller,
  { requiredScheme }: Mode,
  { members }: Protection,
): Observation {
  const {
    needs,
    allowed = "OK",
    refused = "NOAUTH",
    reveals = [],
    changesTree = false,
    notifies = false,
  } = expectation;
  const noEffects = { reveals: [], changesTree: false, notifies: false };
  if (needs !== "nothing" && requiredScheme !== undefined && caller.scheme !== requiredScheme) {
    return { err: "SESSIONCLOSEDREQUIRESASLAUTH", ...noEffects };
  }
  const isBarred = members !== undefined && !members.some((user) => user === caller.user);
  if (isBarred && expectation.barred !== undefined) return { err: expectation.barred, ...noEffects };
  const perms = caller.user === undefined || isBarred ? 0 : (permsOf(USERS[caller.user]) ?? 0);
  if (typeof needs === "number" && (needs & perms) === 0) return { err: refused, ...noEffects };
  const visible = reveals.filter((secret) => secret !== HASH || (perms & ADMIN) !== 0);
  return { err: allowed, reveals: visible, changesTree, notifies };
}

/**
 * Returns a fingerprint of a member's tree. It includes the mzxid of the config node, because the tree's digest does
 * not cover the nodes below /zookeeper.
 */
const stateOf = ({ tree }: Member) => `${tree.digest()} ${tree.nodes.mzxid(tree.nodes.findPath(CONFIG_PATH))}`;
const bytesOf = (packet: Packet) => Buffer.from(packet.kind === "event" ? packet.path : packet.body);

/** Sends one request as `caller` against fresh nodes, and returns every observable effect of the request. */
async function observe(
  { ensemble, root, member, acl }: { ensemble: Ensemble; root: RawClient; member: Member; acl: ACL[] },
  node: string,
  caller: Caller,
  expectation: Expectation,
  { requiredScheme }: Mode,
): Promise<Observation> {
  const firstZxid = member.tree.lastProcessedZxid + 1;
  root.sendBatch(
    probe.multi(
      { type: OpCode.create, ...probe.createBody(node, { acl, data: DATA }) },
      { type: OpCode.create, ...probe.createBody(`${node}/${CHILD}`, { acl, mode: CreateMode.EPHEMERAL }) },
      { type: OpCode.createContainer, ...probe.createBody(`${node}/container`, { acl, mode: CreateMode.CONTAINER }) },
    ),
    probe.getData(node, true),
  );
  const client = await ensemble.client(member);
  if (caller.user !== undefined && caller.scheme !== undefined) await logIn(client, caller.scheme, caller.user);
  // Without the required authentication, this read would already close the connection.
  const mayRead = requiredScheme === undefined || caller.scheme === requiredScheme;
  if (expectation.optsIn && mayRead) assert.equal(await client.outcome(probe.getData(VirtualPath.extensions)), "OK");
  client.take();

  const digests = () => ensemble.members.map(stateOf).join();
  const before = digests();
  const reply = await client.call(expectation.request(node, firstZxid));
  const changesTree = digests() !== before;
  if (reply.err !== 0) assert.equal(reply.body.length, 0, "an error reply has no body");

  // Fire every watch that the request may have left behind.
  root.sendBatch(probe.setData(node, "later"), probe.remove(`${node}/container`));
  await ensemble.settle();
  root.take();
  const packets = client.take();
  client.connection.destroy();
  return {
    err: errorName(reply.err),
    reveals: SECRETS.filter((secret) => packets.some((packet) => bytesOf(packet).includes(secret))),
    changesTree,
    notifies: packets.some(({ kind }) => kind === "event"),
  };
}

test("every op code has an expectation in the authorization matrix", () => {
  const covered = Object.entries(EXPECTATIONS).map(([name, cases]) => [
    name,
    [...new Set(cases.map(({ request }) => request("/a").type))],
  ]);
  const all = Object.entries(OpCode).map(([name, code]) => [name, [code]]);
  assert.deepEqual(Object.fromEntries(covered), Object.fromEntries(all));
});

for (const [modeName, mode] of Object.entries(MODES)) {
  for (const [protectionName, protection] of Object.entries(PROTECTIONS)) {
    const { acl, roles, members } = protection;
    // Required authentication is checked before, and independently of, ACLs, roles and tenants.
    if ((roles ?? members) !== undefined && mode.requiredScheme !== undefined) continue;
    for (const role of ["leader", "follower"]) {
      test(`every op code is authorized by ${protectionName} on a ${role} with ${modeName}`, async () => {
        const ensemble = await startEnsemble(mode.settings);
        const member = ensemble.members.find((candidate) => candidate.role === role);
        assert.ok(member);
        const root = await ensemble.client(member, { timeOut: 3_600_000 });
        for (const scheme of ["sasl", "digest"] as const) await logIn(root, scheme, "root");
        const setup = [probe.create("/open"), probe.setACL(CONFIG_PATH, acl)];
        if (roles !== undefined) setup.push(probe.create(ROLES_PATH, { data: JSON.stringify(roles) }));
        for (const request of setup) assert.equal(await root.outcome(request), "OK");
        if (members !== undefined) await createTenant(root, members);

        let cases = 0;
        for (const [op, expectations] of Object.entries({ ...EXPECTATIONS, ...EXTENDED_EXPECTATIONS })) {
          // The configuration belongs to no tenant.
          if (op === "reconfig" && members !== undefined) continue;
          for (const expectation of expectations) {
            for (const caller of protection.callers ?? mode.callers) {
              const title = `${op} ${expectation.name ?? ""} as ${caller.scheme ?? "world"}:${caller.user ?? "anyone"}`;
              const actual = await observe(
                { ensemble, root, member, acl },
                `${members === undefined ? "" : "/tenant"}/case-${++cases}`,
                caller,
                expectation,
                mode,
              );
              assert.deepEqual({ title, ...actual }, { title, ...expected(expectation, caller, mode, protection) });
              if (op === "reconfig") await root.call(probe.reconfig({ leavingServers: "9" }));
            }
          }
        }
        await ensemble.end();
      });
    }
  }
}

test("no request shows a client whether a node exists in a tenant of which it is not a member", async () => {
  const ensemble = await startEnsemble({});
  const [root, outsider] = [await ensemble.client(ensemble.leader), await ensemble.client(ensemble.leader)];
  await logIn(root, "digest", "root");
  await createTenant(root, ["owner"]);
  for (const path of ["/open", "/tenant/present", `/tenant/present/${CHILD}`]) await root.call(probe.create(path));
  await outsider.call(probe.getData(VirtualPath.extensions));
  const fromLaterServer = { afterCzxid: 1, afterName: "", maxCzxid: 2 ** 50, limit: 1, watch: false };
  const requests = [
    ...Object.values({ ...EXPECTATIONS, ...EXTENDED_EXPECTATIONS })
      .flat()
      .filter(({ needs, barred }) => typeof needs === "number" || barred !== undefined)
      .map(({ request }) => request),
    (path: string) => encodeRequest(ExtendedOp.listChildren, ListChildrenRequest, { path, ...fromLaterServer }),
  ];
  for (const request of requests) {
    const answerFor = async (node: string) => {
      outsider.take();
      const { err, body } = await outsider.call(request(node));
      return { type: request(node).type, err, body: Buffer.from(body), packets: outsider.take().length };
    };
    assert.deepEqual(await answerFor("/tenant/present"), await answerFor("/tenant/missing"));
  }
  await ensemble.end();
});
