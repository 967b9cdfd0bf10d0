// The authorization matrix of the HTTP ports: every admin command and every gateway route, for every kind of caller,
// with and without required authentication, on the leader and on a follower. The matrix of op codes is in
// ../server/authorization-matrix.test.ts.
//
// The cases are generated from the table of admin commands and from the gateway's router, so a new entry fails until it
// has an expectation. The expectations are written here by hand and do not use the commands' own `access` declarations.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { allCommands } from "@vivarium/admin";
import { acl, connect, type ZooKeeper } from "@vivarium/client";
import { digestId } from "@vivarium/client/internal";
import {
  CONFIG_PATH,
  CreateMode,
  formatTenant,
  OPEN_ACL_UNSAFE,
  sessionHex,
  TENANTS_PATH,
} from "@vivarium/core/protocol";
import { silentLogger } from "@vivarium/core/runtime";
import { openGateway } from "@vivarium/gateway";
import { loadConfig } from "@vivarium/server/internal/startup";
import { freePorts } from "@vivarium/test-support/processes";
import { startFullServer } from "../../../../packages/cli/src/commands/server/start-full-server.ts";
import { consoleOptionsFor } from "../../../../packages/cli/src/console-files.ts";

const DATA = "classified-data";
const CHILD = "classified-name";
const digestOf = (user: string) => digestId(user, "secret");
/** The password hash in the ACLs, which only ADMIN permission may reveal. */
const HASH = digestOf("owner").slice("owner:".length);
const TRUSTED_ADDRESS = "10.9.9.9";
const PROTECTED_ACL = [
  acl("ip", TRUSTED_ADDRESS, "cdrwa"),
  acl("digest", digestOf("owner"), "cdrwa"),
  acl("digest", digestOf("reader"), "r"),
];
/** In a tenant, the ACL also admits clients that are not members. */
const ACL_IN_TENANT = [...PROTECTED_ACL, acl("digest", digestOf("wrong"), "cdrwa"), acl("world", "anyone", "r")];
const TENANT_MEMBERS = ["reader", "owner"].map((user) => ({ scheme: "digest", id: digestOf(user) }));

/**
 * The kinds of caller. "ip" sends `Authorization: ip`, which carries no credentials. "wrong" is a user who is in no
 * ACL. "root" is the superuser.
 */
const CALLERS = ["anonymous", "ip", "wrong", "reader", "owner", "root"] as const;
type Caller = (typeof CALLERS)[number];

interface Mode {
  readonly settings: Readonly<Record<string, string | boolean>>;
  /** The callers that meet the client port's authentication requirement. Undefined if authentication is optional. */
  readonly admittedCallers?: readonly Caller[];
  /** Whether each protected node is the root of a tenant. */
  readonly hasTenants?: true;
}

const TRUSTED_ROOT: Mode = { settings: { "admin.trustRootAcl": true } };
const MODES: Record<string, Mode> = {
  "optional authentication": { settings: {} },
  "an enforced scheme": {
    settings: { "enforce.auth.enabled": true, "enforce.auth.schemes": "digest" },
    admittedCallers: ["wrong", "reader", "owner", "root"],
  },
  // HTTP cannot carry a SASL login.
  "required SASL": { settings: { sessionRequireClientSASLAuth: true }, admittedCallers: [] },
  "a trusted root ACL": TRUSTED_ROOT,
  "tenants and a trusted root ACL": { ...TRUSTED_ROOT, hasTenants: true },
  "history disabled": { settings: { "admin.history.enabled": false } },
  "snapshots disabled": { settings: { "admin.snapshot.enabled": false, "admin.restore.enabled": false } },
};

interface AccessContext {
  readonly caller: Caller;
  readonly mode: Mode;
  /** Whether / has the default ACL, world:anyone, instead of PROTECTED_ACL. */
  readonly isRootOpen: boolean;
}

/** Decides whether a request is allowed. */
type Rule = (situation: AccessContext) => boolean;

const everyone: Rule = () => true;
const client: Rule = ({ caller, mode }) => mode.admittedCallers?.includes(caller) ?? true;
const reader: Rule = (situation) => client(situation) && ["reader", "owner", "root"].includes(situation.caller);
const owner: Rule = (situation) => client(situation) && ["owner", "root"].includes(situation.caller);
const authenticated: Rule = (situation) => client(situation) || situation.caller === "root";
const trustsRootAcl: Rule = ({ mode }) => mode.settings["admin.trustRootAcl"] === true;
/** Vivarium-specific commands require the superuser, or a user named in a trusted ACL of /. world:anyone is not enough. */
const namedAdministrator: Rule = (situation) =>
  situation.caller === "root" || (trustsRootAcl(situation) && owner(situation) && !situation.isRootOpen);
/** Commands inherited from Apache also allow any caller with an Authorization header if the trusted ACL of / is open. */
const administrator: Rule = (situation) =>
  namedAdministrator(situation) ||
  (trustsRootAcl(situation) && situation.isRootOpen && situation.caller !== "anonymous");
const readerOrSuperuser: Rule = (situation) => reader(situation) || situation.caller === "root";
const unlessDisabled =
  (setting: string, rule: Rule): Rule =>
  (situation) =>
    situation.mode.settings[setting] !== false && rule(situation);
const superuserIfTenants =
  (rule: Rule): Rule =>
  (situation) =>
    situation.mode.hasTenants ? situation.caller === "root" : rule(situation);
const ifSnapshotsEnabled = (rule: Rule) => unlessDisabled("admin.snapshot.enabled", superuserIfTenants(rule));

/** The nodes of one test case. */
interface Fixture {
  /** A node with the open ACL. */
  readonly parent: string;
  /** Its protected child, which holds DATA. */
  readonly node: string;
  /** The ID of the session that owns and watches CHILD, an ephemeral child of `node`. */
  readonly victim: string;
}

interface Expectation {
  readonly rule: Rule;
  /** The path and query. For an admin command only the query. */
  readonly url?: (fixture: Fixture, session: string) => string;
  readonly body?: (fixture: Fixture) => unknown;
  /** The caller first opens a gateway session, if it can, and names it in the request. */
  readonly inSession?: true;
  /** The response is an event stream, which is read while `node` and then `parent` change. */
  readonly streams?: true;
  /** The status for an allowed caller. Default 200. */
  readonly status?: number;
  /** The statuses for a refused caller, in addition to 401, 403 and, for a disabled command, 503. */
  readonly refusedStatus?: readonly number[];
  /** Strings that the response must contain if the request is allowed, and must not contain if it is refused. */
  readonly reveals?: readonly string[];
  /** Narrows `reveals` to some of the allowed callers. */
  readonly revealsTo?: Rule;
  readonly changesState?: true;
}

const PUBLIC: Expectation = { rule: everyone };
const ADMIN_COMMANDS: Record<string, Expectation> = {
  ruok: PUBLIC,
  is_read_only: PUBLIC,
  configuration: PUBLIC,
  initial_configuration: PUBLIC,
  environment: PUBLIC,
  system_properties: PUBLIC,
  monitor: PUBLIC,
  server_stats: PUBLIC,
  stats: PUBLIC,
  dirs: PUBLIC,
  hash: PUBLIC,
  get_trace_mask: PUBLIC,
  watch_summary: PUBLIC,
  leader: PUBLIC,
  voting_view: PUBLIC,
  zabstate: PUBLIC,
  observers: PUBLIC,
  last_snapshot: PUBLIC,

  connections: { rule: authenticated },
  dump: { rule: authenticated, reveals: [CHILD], revealsTo: readerOrSuperuser },
  watches: { rule: authenticated, reveals: [CHILD], revealsTo: readerOrSuperuser },
  watches_by_path: { rule: authenticated, reveals: [CHILD], revealsTo: readerOrSuperuser },
  stat_reset: { rule: authenticated },
  connection_stat_reset: { rule: authenticated },
  observer_connection_stat_reset: { rule: authenticated },
  set_trace_mask: { rule: authenticated, url: () => "?traceMask=306" },

  snapshot: { rule: ifSnapshotsEnabled(administrator), reveals: [DATA, CHILD, HASH] },
  // An ensemble member rejects a restore with status 500, after it has authorized the caller.
  restore: {
    rule: unlessDisabled("admin.restore.enabled", superuserIfTenants(administrator)),
    body: () => "snapshot",
    status: 500,
  },
  shed_connections: { rule: administrator, body: () => ({ percentage: 0 }) },

  files: { rule: ifSnapshotsEnabled(namedAdministrator) },
  history: {
    rule: unlessDisabled("admin.history.enabled", readerOrSuperuser),
    url: ({ node }) => `?path=${node}`,
    reveals: [DATA, HASH],
  },
  record_backup: { rule: namedAdministrator, url: () => "?time=1" },
  top: { rule: superuserIfTenants(namedAdministrator), url: () => "?seconds=0.001" },
  close_session: { rule: namedAdministrator, url: ({ victim }) => `?id=${victim}`, changesState: true },
  // Only an observer can choose the server that it syncs from, so these voters respond with 409.
  learner_master: { rule: namedAdministrator, url: () => "?id=1", status: 409 },
};

const nodeUrl =
  (address: string, rest = "") =>
  ({ node }: Fixture) =>
    `${address}${node}${rest}`;
const writeExpectation = (status: number, url: NonNullable<Expectation["url"]>): Expectation => ({
  rule: owner,
  url,
  status,
  changesState: true,
});
/** The gateway lists sessions with four-letter words, which the server refuses if it requires authentication. */
const ifFourLetterWordsAllowed: Rule = ({ mode }) => mode.admittedCallers === undefined;
const EVENT = "an event of the protected node";

const GATEWAY_ROUTES: Record<string, Expectation> = {
  "GET /v1/nodes/*": { rule: reader, url: nodeUrl("/v1/nodes"), reveals: [DATA] },
  "PUT /v1/nodes/*": writeExpectation(204, nodeUrl("/v1/nodes")),
  "POST /v1/nodes/*": writeExpectation(201, nodeUrl("/v1/nodes")),
  "DELETE /v1/nodes/*": writeExpectation(204, nodeUrl("/v1/nodes", `/${CHILD}`)),
  "GET /v1/children/*": { rule: reader, url: nodeUrl("/v1/children"), reveals: [CHILD] },
  "GET /v1/acl/*": { rule: reader, url: nodeUrl("/v1/acl"), reveals: [HASH] },
  "PUT /v1/acl/*": {
    ...writeExpectation(204, nodeUrl("/v1/acl")),
    body: () => ({ acl: [{ scheme: "world", id: "anyone", perms: "r" }] }),
  },
  // It tells callers only about their own identities.
  "POST /v1/acl-preview/*": {
    rule: client,
    url: nodeUrl("/v1/acl-preview"),
    body: () => ({ ids: [{ scheme: "digest", id: "owner" }] }),
  },
  "POST /v1/multi": {
    ...writeExpectation(200, () => "/v1/multi"),
    body: ({ node }) => ({ operations: [{ op: "set", path: node, text: "new" }] }),
  },
  "GET /v1/events/*": {
    rule: reader,
    url: ({ parent }) => `/v1/events${parent}?recursive=true`,
    streams: true,
    reveals: [EVENT, DATA],
    refusedStatus: [200],
  },
  "POST /v1/events": {
    rule: reader,
    body: ({ node, parent }) => ({ paths: [node, parent] }),
    streams: true,
    reveals: [EVENT, DATA],
    refusedStatus: [200],
  },
  "GET /v1/history/*": {
    // A caller that the ACL denies may get an empty history instead of an error.
    rule: unlessDisabled("admin.history.enabled", reader),
    url: nodeUrl("/v1/history"),
    reveals: [DATA, HASH],
    refusedStatus: [200],
  },

  "POST /v1/sessions": { rule: client, body: () => ({}), status: 201 },
  "PUT /v1/sessions/:id": {
    rule: client,
    inSession: true,
    url: (_, id) => `/v1/sessions/${id}`,
    status: 204,
    refusedStatus: [410],
  },
  "DELETE /v1/sessions/:id": {
    rule: client,
    inSession: true,
    url: (_, id) => `/v1/sessions/${id}`,
    status: 204,
    refusedStatus: [410],
  },
  "GET /v1/locks/*": { rule: reader, url: nodeUrl("/v1/locks", "/lock") },
  "POST /v1/locks/*": {
    ...writeExpectation(200, nodeUrl("/v1/locks", "/lock")),
    inSession: true,
    refusedStatus: [410],
  },
  // No caller can release a lock that its session does not hold.
  "DELETE /v1/locks/*": { rule: client, inSession: true, url: nodeUrl("/v1/locks"), status: 409, refusedStatus: [410] },
  "GET /v1/recipes/*": { rule: reader, url: nodeUrl("/v1/recipes", "/group"), reveals: [CHILD], refusedStatus: [200] },
  "GET /v1/overview/*": { rule: reader, url: nodeUrl("/v1/overview"), reveals: [CHILD], refusedStatus: [200] },
  // The tests of the gateway cover these two with services and queues.
  "GET /v1/services/*": { rule: client, url: nodeUrl("/v1/services") },
  "POST /v1/redrive/*": { rule: client, url: nodeUrl("/v1/redrive", "?name=dead-0000000000"), status: 409 },

  "GET /v1/ensemble/addresses": {
    rule: ifFourLetterWordsAllowed,
    url: ({ victim }) => `/v1/ensemble/addresses?sessions=${victim}`,
    refusedStatus: [200],
  },
  "GET /v1/ensemble": { rule: client },
  "GET /v1/ensemble/metrics": { rule: client },
  "GET /v1/ensemble/tenants": { rule: (situation) => client(situation) && situation.caller === "root" },
  "GET /v1/ensemble/clients": { rule: ifFourLetterWordsAllowed, refusedStatus: [200] },
  "GET /v1/ensemble/clients/:session": {
    rule: ifFourLetterWordsAllowed,
    url: ({ victim }) => `/v1/ensemble/clients/${victim}`,
    reveals: [CHILD],
    revealsTo: reader,
    refusedStatus: [404],
  },
  "DELETE /v1/ensemble/clients/:session": {
    rule: namedAdministrator,
    url: ({ victim }) => `/v1/ensemble/clients/${victim}`,
    status: 204,
    changesState: true,
  },
  // Removing a server that is not a member writes a new version of the same configuration.
  "POST /v1/ensemble/members": {
    ...writeExpectation(200, () => "/v1/ensemble/members"),
    body: () => ({ leaving: [9] }),
  },

  // A sign-in only stores credentials. The server checks them with each request.
  "GET /v1/sign-in": PUBLIC,
  "POST /v1/sign-in": { rule: everyone, body: () => ({ user: "owner", password: "guess" }), status: 204 },
  "DELETE /v1/sign-in": { rule: everyone, status: 204 },
  "GET /v1/openapi.json": PUBLIC,
  "GET /healthz": PUBLIC,
  "GET /": { rule: everyone, status: 302 },
  "GET /console/*": { rule: everyone, url: () => "/console/" },
};

interface Member {
  readonly clientPort: number;
  readonly adminPort: number | undefined;
  readonly httpPort: number | undefined;
}

/** Starts three servers with admin server and gateway in this process, on the loopback interface. */
async function startEnsemble(t: TestContext, mode: Mode): Promise<Record<string, Member>> {
  const directory = await mkdtemp(join(tmpdir(), "vivarium-matrix-"));
  const ports = await freePorts(9);
  const ids = [1, 2, 3];
  const lines = ids.map((id) => [
    `server.${id}`,
    `127.0.0.1:${ports[id - 1]}:${ports[id + 2]};127.0.0.1:${ports[id + 5]}`,
  ]);
  const text = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_root="secret"; };';
  await writeFile(join(directory, "jaas.conf"), text);
  const servers = await Promise.all(
    ids.map(async (id) => {
      const dataDir = join(directory, String(id));
      const settings = {
        dataDir: dataDir,
        "java.security.auth.login.config": join(directory, "jaas.conf"),
        tickTime: 2000,
        // A leader without followers waits this long, so it must be well below the clients' connect timeout.
        initLimit: 5,
        syncLimit: 30,
        preAllocSize: 0,
        forceSync: "no",
        maxClientCnxns: 0,
        reconfigEnabled: true,
        superUser: "root",
        "DigestAuthenticationProvider.superDigest": digestOf("root"),
        "4lw.commands.whitelist": "*",
        "admin.enableServer": true,
        "admin.serverAddress": "127.0.0.1",
        "admin.serverPort": 0,
        "admin.rateLimiterIntervalInMS": 0,
        "gateway.port": 0,
        ...Object.fromEntries(lines),
        ...mode.settings,
      };
      const file = join(dataDir, "zoo.cfg");
      await mkdir(dataDir);
      await writeFile(join(dataDir, "myid"), String(id));
      await writeFile(
        file,
        Object.entries(settings)
          .map(([name, value]) => `${name}=${value}\n`)
          .join(""),
      );
      const { config } = await loadConfig({ file });
      return startFullServer({ config, logger: silentLogger });
    }),
  );
  t.after(async () => {
    await Promise.all(servers.map((server) => server.stop()));
    await rm(directory, { recursive: true });
  });
  const members: Record<string, Member> = {};
  for (const { address, adminPort, httpPort } of servers) {
    await (await connectAsRoot(address.port)).close();
    const response = await fetch(`http://127.0.0.1:${adminPort}/commands/leader`);
    const { is_leader: isLeader } = (await response.json()) as { is_leader: boolean };
    members[isLeader ? "leader" : "follower"] = { clientPort: address.port, adminPort, httpPort };
  }
  assert.deepEqual(Object.keys(members).sort(), ["follower", "leader"]);
  return members;
}

function connectAsRoot(port: number): Promise<ZooKeeper> {
  const auth = [{ scheme: "digest", auth: "root:secret" }];
  return connect(`127.0.0.1:${port}`, { auth, renewSession: false, sasl: { user: "root", password: "secret" } });
}

/** The protected nodes on one member. They are replaced whenever a request has changed them. */
class ProtectedNodes {
  readonly #root: ZooKeeper;
  readonly #port: number;
  readonly #mode: Mode;
  readonly #victims: ZooKeeper[] = [];
  #fixture: Fixture | undefined;
  #knownState = "";

  constructor(root: ZooKeeper, port: number, mode: Mode) {
    this.#root = root;
    this.#mode = mode;
    this.#port = port;
  }

  async fixture(): Promise<Fixture> {
    if (this.#fixture !== undefined) return this.#fixture;
    const victim = await connectAsRoot(this.#port);
    const parent = `/case-${this.#port}-${this.#victims.push(victim)}`;
    const node = `${parent}/node`;
    const nodeAcl = this.#mode.hasTenants ? ACL_IN_TENANT : PROTECTED_ACL;
    if (this.#mode.hasTenants) {
      const tenant = { name: parent.slice(1), path: node, members: TENANT_MEMBERS, limits: {}, isRemoved: false };
      await victim.create(`${TENANTS_PATH}/${tenant.name}`, formatTenant(tenant), { makeParents: true });
    }
    await Promise.all([
      victim.create(parent),
      victim.create(node, DATA, { acl: nodeAcl }),
      victim.create(`${node}/lock`, "", { acl: nodeAcl }),
      victim.create(`${node}/${CHILD}`, "", { acl: nodeAcl, mode: CreateMode.EPHEMERAL }),
      victim.create(`${node}/group`, "", { acl: nodeAcl }),
      victim.create(`${node}/group/${CHILD}`, "", { acl: nodeAcl, mode: CreateMode.EPHEMERAL }),
      victim.exists(`${node}/${CHILD}`, { watch: () => {} }),
    ]);
    this.#fixture = { parent, node, victim: `0x${sessionHex(victim.session.id ?? 0n)}` };
    this.#knownState = await this.#state(this.#fixture);
    return this.#fixture;
  }

  async hasChanged(fixture: Fixture): Promise<boolean> {
    return (await this.#state(fixture)) !== this.#knownState;
  }

  async #state({ node }: Fixture): Promise<string> {
    const reads = [node, `${node}/lock`, CONFIG_PATH];
    const [, ...stats] = await Promise.all([this.#root.sync("/"), ...reads.map((path) => this.#root.exists(path))]);
    return stats.map((stat) => `${stat?.mzxid} ${stat?.pzxid} ${stat?.aversion}`).join();
  }

  /** Changes the protected node and then the open one, and reads a stream until it reports the second change. */
  async eventsOf(response: Response, fixture: Fixture): Promise<string> {
    const { node, parent } = fixture;
    await Promise.all([this.#root.setData(node, DATA), this.#root.setData(parent, "")]);
    this.#knownState = await this.#state(fixture);
    let text = "";
    for await (const chunk of response.body ?? []) {
      text += Buffer.from(chunk).toString();
      if (text.split("\n").some((line) => line.includes("dataChanged") && line.includes(`"${parent}"`))) break;
    }
    return text.includes(`"${node}"`) ? `${text} ${EVENT}` : text;
  }

  discard(): void {
    this.#fixture = undefined;
  }

  async close(): Promise<void> {
    await Promise.all([this.#root, ...this.#victims].map((zk) => zk.close()));
  }
}

interface Entry {
  readonly port: "admin" | "gateway";
  readonly method: string;
  /** The path of an admin command, or the pattern of a route. */
  readonly path: string;
  readonly expectation: Expectation;
}

function headersOf({ port }: Entry, caller: Caller): Record<string, string> {
  // The server must ignore the forged address (CVE-2024-51504).
  if (caller === "anonymous") return { "x-forwarded-for": TRUSTED_ADDRESS };
  if (caller === "ip") return { authorization: "ip", "x-forwarded-for": TRUSTED_ADDRESS };
  const credentials = `${caller}:secret`;
  return { authorization: port === "admin" ? `digest ${credentials}` : `Basic ${btoa(credentials)}` };
}

/** Makes one request, and returns how its outcome differs from the expectation. */
async function deviationsOf(
  entry: Entry,
  situation: AccessContext,
  member: Member,
  target: ProtectedNodes,
): Promise<string[]> {
  const { port, method, path, expectation } = entry;
  const fixture = await target.fixture();
  const origin = `http://127.0.0.1:${port === "admin" ? member.adminPort : member.httpPort}`;
  const headers = headersOf(entry, situation.caller);
  let session = "";
  if (expectation.inSession) {
    const opened = await fetch(`${origin}/v1/sessions`, { method: "POST", headers, body: "{}" });
    session = ((await opened.json()) as { id?: string }).id ?? "none";
    if (path.startsWith("/v1/locks")) headers["zookeeper-session"] = session;
  }
  const url = expectation.url?.(fixture, session);
  const body = expectation.body === undefined ? null : JSON.stringify(expectation.body(fixture));

  const address = port === "admin" ? `${origin}${path}${url ?? ""}` : `${origin}${url ?? path}`;
  const response = await fetch(address, { method, headers, body, redirect: "manual" });
  const hasChanged = await target.hasChanged(fixture);
  const text = expectation.streams && response.ok ? await target.eventsOf(response, fixture) : await response.text();
  if (hasChanged) target.discard();

  const isAllowed = expectation.rule(situation);
  const { status = 200, refusedStatus = [], reveals = [], revealsTo = everyone, changesState = false } = expectation;
  const refusals = [401, 403, ...(text.includes(".enabled is false") ? [503] : []), ...refusedStatus];
  const deviations: string[] = [];
  if (!(isAllowed ? [status] : refusals).includes(response.status)) {
    deviations.push(
      `${isAllowed ? "allowed" : "refused"}, but the status is ${response.status}: ${text.slice(0, 200)}`,
    );
  }
  if (hasChanged !== (isAllowed && changesState)) deviations.push(hasChanged ? "changed the state" : "changed nothing");
  for (const secret of [DATA, CHILD, HASH, EVENT]) {
    const isMasked =
      secret === HASH && (port === "gateway" || path.endsWith("/history")) && situation.caller === "reader";
    // A response may repeat a node name that the request contained.
    if (address.includes(secret)) continue;
    const isShown = text.includes(secret);
    if (isShown !== (isAllowed && revealsTo(situation) && reveals.includes(secret) && !isMasked))
      deviations.push(`${isShown ? "shows" : "hides"} ${secret}`);
  }
  return deviations;
}

async function gatewayEndpoints(): Promise<readonly string[]> {
  const options = {
    connectString: "127.0.0.1:1",
    port: 0,
    logger: silentLogger,
    console: consoleOptionsFor("read", []),
  };
  const gateway = await openGateway(options);
  await gateway.close();
  return gateway.endpoints;
}

test("every admin command and every gateway route has an expectation in the authorization matrix", async () => {
  assert.deepEqual(Object.keys(ADMIN_COMMANDS).sort(), allCommands.map(({ names }) => names[0]).sort());
  assert.deepEqual(Object.keys(GATEWAY_ROUTES).sort(), [...(await gatewayEndpoints())].sort());
});

const ENTRIES: Entry[] = [
  ...allCommands.flatMap(({ names, method = "GET" }) => {
    const expectation = ADMIN_COMMANDS[names[0]];
    if (expectation === undefined) return [];
    // An alias of a restricted command must be restricted too.
    const testedNames = expectation === PUBLIC ? [names[0]] : names;
    return testedNames.map((name) => ({ port: "admin" as const, method, path: `/commands/${name}`, expectation }));
  }),
  ...Object.entries(GATEWAY_ROUTES).map(([endpoint, expectation]) => {
    const [method = "", path = ""] = endpoint.split(" ");
    return { port: "gateway" as const, method, path, expectation };
  }),
];

/**
 * Whether an endpoint is tested in this mode. The default mode tests every endpoint. Other modes and root ACLs test
 * only the endpoints whose expected result may differ from the default.
 */
function isRelevant({ rule, reveals }: Expectation, mode: Mode, isRootOpen: boolean): boolean {
  // Tenants must give the same results for the protected nodes as their ACLs do in the other modes.
  if (mode.hasTenants && (reveals !== undefined || rule === reader || rule === owner)) return !isRootOpen;
  const differs = (one: Omit<AccessContext, "caller">, other: Omit<AccessContext, "caller">) =>
    CALLERS.some((caller) => rule({ ...one, caller }) !== rule({ ...other, caller }));
  const defaultMode = { settings: {} };
  if (isRootOpen && !differs({ mode: TRUSTED_ROOT, isRootOpen }, { mode: TRUSTED_ROOT, isRootOpen: false }))
    return false;
  const isDefaultMode = Object.keys(mode.settings).length === 0;
  return (
    isDefaultMode ||
    mode.admittedCallers !== undefined ||
    differs({ mode, isRootOpen }, { mode: defaultMode, isRootOpen })
  );
}

for (const [modeName, mode] of Object.entries(MODES)) {
  test(`every admin command and gateway route is authorized with ${modeName}`, { timeout: 300_000 }, async (t) => {
    const deviations: string[] = [];
    for (const [role, member] of Object.entries(await startEnsemble(t, mode))) {
      const root = await connectAsRoot(member.clientPort);
      const target = new ProtectedNodes(root, member.clientPort, mode);
      try {
        await root.setACL(CONFIG_PATH, [...PROTECTED_ACL, acl("world", "anyone", "r")]);
        for (const isRootOpen of [false, true]) {
          await root.setACL("/", isRootOpen ? OPEN_ACL_UNSAFE : PROTECTED_ACL);
          for (const entry of ENTRIES.filter(({ expectation }) => isRelevant(expectation, mode, isRootOpen))) {
            // The gateway does not support `Authorization: ip`.
            for (const caller of CALLERS.filter((one) => one !== "ip" || entry.port === "admin")) {
              const title = `${role}, ${isRootOpen ? "open" : "protected"} root, ${entry.method} ${entry.path} as ${caller}`;
              const entryDeviations = await deviationsOf(entry, { caller, mode, isRootOpen }, member, target);
              deviations.push(...entryDeviations.map((deviation) => `${title}: ${deviation}`));
            }
          }
        }
      } finally {
        await target.close();
      }
    }
    assert.equal(deviations.length, 0, deviations.join("\n"));
  });
}
