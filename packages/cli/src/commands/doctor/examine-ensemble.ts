import {
  AuthFailedError,
  type ClientOptions,
  type EnsembleMember,
  NoAuthError,
  RequestError,
  type ServerView,
  SessionClosedRequireSaslAuthError,
  viewEnsemble,
  ZooKeeper,
} from "@vivarium/client";
import { parseConnectString, viewMembers } from "@vivarium/client/internal";
import { adviceFor, escapeControls } from "@vivarium/core/base";
import { formatHostAndPort, parentOf } from "@vivarium/core/protocol";
import { ForeignNodeError, inspectLocks } from "@vivarium/recipes";
import { COMMAND_CLIENT_OPTIONS } from "../../command-client.ts";
import { examineLiveUsages } from "./certificate-usage.ts";
import { compareMembers, diagnoseComparison } from "./compare-members.ts";
import { countersOf, reportedCounterFindings } from "./counter-findings.ts";
import { examineLiveFailover } from "./failover.ts";
import { examineFailoverCapacity } from "./failover-capacity.ts";
import { couldNotCheck, type Diagnosis, diagnosisOf, type Finding, plural } from "./finding.ts";
import { differentClusters, digestAlarms, severalLeaders } from "./integrity-findings.ts";
import { sampleMembers } from "./member-states.ts";
import { examineVersions } from "./old-apache.ts";
import { queryServer, type ServerInfo } from "./query-servers.ts";
import { examineQuotas } from "./quota-findings.ts";
import { serverChecks } from "./server-findings.ts";
import { sessionFindings } from "./session-findings.ts";
import { examineLivePasswords } from "./session-passwords.ts";
import { TreeSurvey } from "./tree-survey.ts";
import { examineVirtualPaths } from "./virtual-paths.ts";
import { walkTree } from "./walk-tree.ts";

export interface ExamineOptions {
  /** "host:port,host:port" */
  readonly hosts: string;
  readonly identity: ClientOptions;
  readonly timeoutMs: number;
  /** The maximum number of nodes to scan. */
  readonly maxNodes: number;
}

/** Checks a running ensemble: the state that its servers report, and its tree. Nothing is changed. */
export function checkEnsemble(options: ExamineOptions): Promise<Diagnosis> {
  return checkWithNewSession(options, { mayRetry: true });
}

async function checkWithNewSession(options: ExamineOptions, { mayRetry }: { mayRetry: boolean }): Promise<Diagnosis> {
  const { hosts, identity, timeoutMs, maxNodes } = options;
  await using zk = new ZooKeeper(hosts, { ...COMMAND_CLIENT_OPTIONS, ...identity, requestTimeoutMs: timeoutMs });
  const [{ config, servers: views, problems }, isRefused] = await Promise.all([
    viewEnsemble(zk, { hosts, timeoutMs, tls: identity.tls }),
    isSessionRefused(zk),
  ]);
  // The client port in a server line is a plaintext port. Members without one were found through `hosts`.
  const tlsOf = ({ id }: ServerView) =>
    config?.members.some((member) => member.id === id && member.client !== undefined) ? undefined : identity.tls;
  if (config === undefined && views.every(({ state }) => state === "no answer")) return diagnoseUnreachable(views);
  const queried = await Promise.all(views.map((view) => queryServer(view, { timeoutMs, tls: tlsOf(view) })));
  const members = await withoutAssumedPorts(queried, config?.members ?? [], options);
  const { nonMembers, unidentified } = await queryNonMembers(members, options);
  const servers = [...members, ...nonMembers];
  const findings = serverChecks.flatMap((check) => check(servers));
  // Servers with a stalled disk can have a quorum, and still be unable to create this command's session.
  const isOnlyStalled =
    servers.every(({ view }) => view.isServing) && findings.some(({ kind }) => kind === "stalled-disk");
  if (config === undefined && !isOnlyStalled && !isRefused) {
    // The servers were queried after the attempt to create a session had failed. An election may have ended since, or
    // a DNS entry expired. Only a session proves a quorum: a leader without followers keeps serving for a while.
    const isAnyServing = servers.some(({ view }) => view.isServing);
    if (mayRetry && isAnyServing) {
      await zk.close();
      return await checkWithNewSession(options, { mayRetry: false });
    }
    findings.push(isAnyServing ? unconfirmedQuorum(hosts, problems) : noQuorum(hosts, problems));
  }
  findings.push(...sessionFindings(members, Date.now()));
  const refused = servers.filter((server) => server.refused.length > 0);
  const notes = refused.map(
    (server) =>
      `${server.name} does not allow ${server.refused.join(", ")}, so some checks were skipped. To run them, extend 4lw.commands.whitelist, but note that cons and dump show sessions and paths to every client.`,
  );
  for (const { name, restricted = [] } of servers) {
    if (restricted.length === 0) continue;
    notes.push(
      `${name} requires authentication and refuses ${restricted.join(", ")}, so its sessions and connections were not checked. enforce.auth.commands=false allows these four-letter words.`,
    );
  }
  const serving = servers.filter(({ view }) => view.isServing);
  const states = await sampleMembers(serving);
  findings.push(...severalLeaders(states), ...differentClusters(serving));
  const comparison = compareMembers(states);
  const parts = [
    { findings, notes },
    digestAlarms(servers, comparison),
    diagnoseMissingAddresses(members),
    diagnoseMissingResponses(servers, unidentified),
    examineLivePasswords(members),
    examineLiveFailover(members),
    examineFailoverCapacity(members),
    examineVersions(members),
    await examineLiveUsages(servers),
  ];
  parts.push(await diagnoseComparison(comparison, { identity, limit: maxNodes }));
  if (isRefused) parts.push(couldNotCheck(REFUSED_SESSION));
  if (config === undefined) return diagnosisOf(parts);
  const tree = await examineTree(zk, maxNodes).catch((error: unknown) => {
    // An unhealthy ensemble may stop responding, and a lock may change. The findings so far are still reported.
    if (!(error instanceof RequestError || error instanceof ForeignNodeError)) throw error;
    return couldNotCheck(`The tree could not be read: ${adviceFor("cli", error.message)}`);
  });
  return diagnosisOf([...parts, tree, { findings: reportedCounterFindings(members, tree.findings), notes: [] }]);
}

/**
 * Marks the members as unknown that did not answer at an assumed client port, because they may serve at another one. A
 * voter still counts as down if every follower that the leader reports has been found. A member is also unknown if
 * another server answered for it, as when one machine has several addresses.
 */
function withoutAssumedPorts(
  servers: readonly ServerInfo[],
  members: readonly EnsembleMember[],
  { hosts, identity, timeoutMs }: ExamineOptions,
): Promise<ServerInfo[]> {
  const listed = parseConnectString(hosts).hosts.map(formatHostAndPort);
  const hasNoPort = ({ id }: ServerView) =>
    members.some(
      (member) => member.id === id && (member.client ?? (identity.tls && member.secureClient)) === undefined,
    );
  const isAssumed = (view: ServerView) => hasNoPort(view) && !listed.includes(view.client ?? "");
  const isOtherServer = ({ view, settings }: ServerInfo) =>
    hasNoPort(view) && settings.has("serverId") && Number(settings.get("serverId")) !== view.id;
  const syncedFollowers = servers.find(({ view }) => view.state === "leader")?.metrics.get("synced_followers");
  const foundFollowers = servers.filter((server) => server.view.state === "follower" && !isOtherServer(server)).length;
  const areAllFound = syncedFollowers !== undefined && syncedFollowers <= foundFollowers;
  return Promise.all(
    servers.map((server) => {
      const { view } = server;
      const mayServe = view.state === "no answer" && isAssumed(view) && !(areAllFound && view.role === "participant");
      if (!mayServe && !isOtherServer(server)) return server;
      const unread = { isServing: false, version: null, zxid: null, epoch: null, lag: null };
      return queryServer({ ...view, ...unread, state: "unknown", client: null }, { timeoutMs });
    }),
  );
}

const REFUSED_SESSION =
  "The server refused this client, so the membership and the tree were not read. Pass valid credentials, such as --user and --password-file.";

function isSessionRefused(zk: ZooKeeper): Promise<boolean> {
  return zk.getConfig().then(
    () => false,
    (error) => [AuthFailedError, NoAuthError, SessionClosedRequireSaslAuthError].some((kind) => error instanceof kind),
  );
}

function diagnoseMissingResponses(servers: readonly ServerInfo[], unidentified: readonly ServerInfo[]): Diagnosis {
  return couldNotCheck(
    ...servers.flatMap(({ name, unanswered = [] }) =>
      unanswered.length === 0 ? [] : `${name} did not respond to ${unanswered.join(", ")}. Run the command again.`,
    ),
    ...unidentified.map(
      ({ name }) =>
        `${name} is either another address of a member, or a server of another ensemble. Add conf to 4lw.commands.whitelist to tell them apart.`,
    ),
  );
}

function diagnoseMissingAddresses(members: readonly ServerInfo[]): Diagnosis {
  const unqueried = members.filter(({ view }) => view.client === null);
  return couldNotCheck(
    ...unqueried.map(
      ({ view }) =>
        `The server.${view.id} line has no client port, so that member was not found, and may be running or down. List every member in the connection string.`,
    ),
  );
}

/**
 * Reports the servers as "could not check" when none responds, because a stopped ensemble is indistinguishable from a
 * wrong address or a firewall.
 */
function diagnoseUnreachable(views: readonly ServerView[]): Diagnosis {
  return couldNotCheck(
    ...views.map(
      ({ client, problem }) =>
        `${client} did not respond: ${problem}. Check the address, and that the server is running.`,
    ),
  );
}

/**
 * Queries the servers in `hosts` that the membership does not list, such as the other side of a split brain, or an old
 * member after `recover`. A server can have several addresses, so a serving server counts as a non-member only if its
 * server ID, cluster ID or membership proves it.
 */
async function queryNonMembers(
  members: readonly ServerInfo[],
  options: ExamineOptions,
): Promise<{ nonMembers: ServerInfo[]; unidentified: ServerInfo[] }> {
  const { hosts, identity, timeoutMs } = options;
  const queryOptions = { timeoutMs, tls: identity.tls };
  const ids = new Set(members.map(({ view }) => view.id));
  if (ids.has(null)) return { nonMembers: [], unidentified: [] };
  const addresses = new Set(members.map(({ view }) => view.client));
  const others = parseConnectString(hosts).hosts.filter((host) => !addresses.has(formatHostAndPort(host)));
  const query = async (other: (typeof others)[number]): Promise<ServerInfo[]> => {
    // A member without a client port is queried at the port of `hosts`, with TLS if that is configured.
    const addresses = [{ host: other.host, quorumPort: 0, electionPort: 0 }];
    const candidate = { id: -1, role: "participant" as const, addresses, client: undefined };
    const views = await viewMembers([candidate], { hosts: formatHostAndPort(other), ...queryOptions });
    return Promise.all(views.map((view) => queryServer({ ...view, id: null, role: null }, queryOptions)));
  };
  const servers = (await Promise.all(others.map(query))).flat();
  const isNonMember = (server: ServerInfo): boolean => {
    if (!server.view.isServing) return true;
    if (differentClusters([...members, server]).length > differentClusters(members).length) return true;
    if (!server.settings.has("serverId")) return false;
    const member = members.find(({ view }) => view.id === Number(server.settings.get("serverId")));
    return member === undefined || (member.settings.size > 0 && serverLinesOf(member) !== serverLinesOf(server));
  };
  return {
    nonMembers: servers.filter(isNonMember),
    unidentified: servers.filter((server) => !isNonMember(server) && !server.settings.has("serverId")),
  };
}

const serverLinesOf = ({ settings }: ServerInfo): string =>
  [...settings].filter(([name]) => name.startsWith("server.")).join();

/** Without a session, only `hosts` were queried. A voter that is missing or silent may still have a quorum. */
function noQuorum(hosts: string, problems: readonly string[]): Finding {
  return {
    kind: "no-quorum",
    severity: "error",
    where: hosts,
    cause: "None of the servers that responded belongs to a quorum, so they cannot accept writes.",
    evidence: problems,
    remedy:
      "Other voters may still have a quorum, for example behind a network partition. Check every voter, from its own machine if it does not respond. If there is no quorum, start the stopped servers or fix the network. Only if a majority of the voters is permanently lost, back up the remaining members and run vivarium recover on the member with the latest data.",
  };
}

/** A server serves, but the membership could not be read. That does not prove the loss of the quorum. */
function unconfirmedQuorum(hosts: string, problems: readonly string[]): Finding {
  return {
    ...noQuorum(hosts, problems),
    cause:
      "A server is serving, but requests fail. It may be overloaded, may be rejecting new sessions, or may have just lost its quorum.",
    remedy:
      "Read the log of that server. In an ensemble, check that a majority of the voters is running. Then run this command again with a longer --timeout.",
  };
}

async function examineTree(zk: ZooKeeper, limit: number): Promise<Diagnosis> {
  const survey = new TreeSurvey();
  const parents = new Set<string>();
  const denied: string[] = [];
  const walk = walkTree(zk, { limit, onDenied: (path) => denied.push(path) });
  let next = await walk.next();
  for (; next.done !== true; next = await walk.next()) {
    for (const { path, stat, children } of next.value) {
      survey.add({ path, dataBytes: stat.dataLength, counters: countersOf(stat), children });
      // Collect the paths that may be locks: a lock's holder and waiters each have an ephemeral sequential node.
      if (stat.ephemeralOwner !== 0n && /\d{10}$/.test(path)) parents.add(parentOf(path));
    }
  }
  const notes = next.value
    ? []
    : [`Only the first ${limit.toLocaleString("en-US")} nodes were scanned. Use --nodes to scan more.`];
  const unchecked =
    denied.length === 0
      ? []
      : [
          `ACLs deny access to ${plural(denied.length, "subtree")}, such as ${escapeControls(denied[0] ?? "")}. Authenticate as a user who may read the whole tree, for example with --auth-file, or add a readable subtree to the address as a chroot.`,
        ];
  const atVirtualPaths = zk.chrootPath === "/" ? await examineVirtualPaths(zk) : [];
  const quotas = zk.chrootPath === "/" ? await examineQuotas(zk, limit) : [];
  return {
    findings: [...survey.findings(), ...atVirtualPaths, ...quotas, ...(await deadlocks(zk, [...parents]))],
    notes,
    unchecked,
  };
}

/** Returns the paths whose sequential nodes are all named like those of a lock. Applications use such nodes for other purposes too. */
async function locksAmong(zk: ZooKeeper, paths: readonly string[]): Promise<string[]> {
  const locks: string[] = [];
  for (const path of paths) {
    try {
      await inspectLocks(zk, [path]);
      locks.push(path);
    } catch (error) {
      if (!(error instanceof ForeignNodeError)) throw error;
    }
  }
  return locks;
}

async function deadlocks(zk: ZooKeeper, paths: readonly string[]): Promise<Finding[]> {
  const { deadlocks: cycles } = await inspectLocks(zk, await locksAmong(zk, paths));
  return cycles.map((cycle) => ({
    kind: "deadlock",
    severity: "error",
    where: cycle.map(({ waitsFor }) => waitsFor).join(", "),
    cause: "These clients are deadlocked: each waits for a lock that another holds.",
    evidence: cycle.map(
      ({ sessionId, holder, waitsFor }, index) =>
        `${holder} (session 0x${BigInt.asUintN(64, sessionId).toString(16)}) waits for ${waitsFor}, which ${cycle[(index + 1) % cycle.length]?.holder} holds.`,
    ),
    remedy:
      "Stop one of these clients, or delete its waiting node. To prevent deadlocks, acquire locks in a consistent order or use a timeout. If one of these paths is an election with Curator's LeaderSelector or kazoo's Election, which look like locks, there is no deadlock.",
  }));
}
