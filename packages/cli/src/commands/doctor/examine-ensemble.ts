/** What is wrong with servers that run: what they tell of themselves, and what is in their tree. Nothing is changed. */
import {
  type ClientOptions,
  parseConnectString,
  RequestError,
  type ServerView,
  viewEnsemble,
  viewMembers,
  ZooKeeper,
} from "@vivarium/client";
import { formatHostAndPort } from "@vivarium/core/protocol";
import { inspectLocks } from "@vivarium/recipes";
import { askServer, type ServerFacts } from "./ask-servers.ts";
import { compareMembers } from "./compare-members.ts";
import { couldNotCheck, type Diagnosis, diagnosisOf, type Finding } from "./finding.ts";
import { differentClusters, digestAlarms, severalLeaders } from "./integrity-findings.ts";
import { sampleMembers } from "./member-states.ts";
import { serverChecks } from "./server-findings.ts";
import { sessionFindings } from "./session-findings.ts";
import { examineLivePasswords } from "./session-passwords.ts";
import { TreeSurvey } from "./tree-survey.ts";
import { walkTree } from "./walk-tree.ts";

export interface ExamineOptions {
  /** "host:port,host:port" */
  readonly hosts: string;
  readonly identity: ClientOptions;
  readonly timeoutMs: number;
  /** How many nodes are looked at. */
  readonly mostNodes: number;
}

export async function examineEnsemble(options: ExamineOptions): Promise<Diagnosis> {
  const { hosts, identity, timeoutMs, mostNodes } = options;
  const zk = new ZooKeeper(hosts, { ...identity, requestTimeoutMs: timeoutMs });
  try {
    const { config, servers: views, problems } = await viewEnsemble(zk, { hosts, timeoutMs, tls: identity.tls });
    // The port in a member's line is a plain one.
    const asking = { timeoutMs, tls: config === undefined ? identity.tls : undefined };
    if (config === undefined && views.every(({ answerMs }) => answerMs === null)) return unreachable(views);
    const members = await Promise.all(views.map((view) => askServer(view, asking)));
    const { outsiders, unidentified } = await askOutsiders(members, options);
    const servers = [...members, ...outsiders];
    const findings = serverChecks.flatMap((check) => check(servers));
    if (config === undefined) findings.push(noQuorum(hosts, problems));
    findings.push(...sessionFindings(members, Date.now()));
    const refused = servers.filter((server) => server.refused.length > 0);
    const notes = refused.map(
      (server) =>
        `${server.name} does not answer ${server.refused.join(", ")}: with these in its 4lw.commands.whitelist, more can be told.`,
    );
    for (const { name, restricted = [] } of servers) {
      if (restricted.length === 0) continue;
      notes.push(
        `${name} requires authentication and does not answer ${restricted.join(", ")}, so its sessions and connections were not checked. enforce.auth.commands=false allows these words.`,
      );
    }
    for (const { name } of unidentified) {
      notes.push(`${name} was taken for another address of a member. Add conf to 4lw.commands.whitelist to be sure.`);
    }
    const serving = servers.filter(({ view }) => view.isServing);
    const states = await sampleMembers(serving, asking);
    findings.push(...severalLeaders(states), ...differentClusters(serving));
    const parts = [{ findings, notes }, digestAlarms(servers), withoutAddress(members), examineLivePasswords(members)];
    parts.push(await compareMembers(states, { identity, most: mostNodes }));
    if (config === undefined) return diagnosisOf(parts);
    const tree = await examineTree(zk, mostNodes).catch((error: unknown) => {
      // An ensemble in trouble may stop answering; what was found so far is still reported.
      if (!(error instanceof RequestError)) throw error;
      return couldNotCheck(`The tree could not be read: ${error.message}`);
    });
    return diagnosisOf([...parts, tree]);
  } finally {
    await zk.close();
  }
}

function withoutAddress(members: readonly ServerFacts[]): Diagnosis {
  const unasked = members.filter(({ view }) => view.client === null);
  return couldNotCheck(
    ...unasked.map(
      ({ view }) =>
        `The server.${view.id} line has no client port, so that member was not asked. Name every member in the connection string.`,
    ),
  );
}

/** Without a single answer, a stopped ensemble cannot be told from a wrong address or a firewall. */
function unreachable(views: readonly ServerView[]): Diagnosis {
  return couldNotCheck(
    ...views.map(({ client, problem }) => `${client} did not answer: ${problem}. Check the address, and that it runs.`),
  );
}

/**
 * Servers in `hosts` that the membership does not list, such as the other side of a fork, or an old member after
 * `recover`. One server can have several addresses, so a serving one is an outsider only if its server ID or its cluster
 * ID shows that.
 */
async function askOutsiders(
  members: readonly ServerFacts[],
  options: ExamineOptions,
): Promise<{ outsiders: ServerFacts[]; unidentified: ServerFacts[] }> {
  const { hosts, identity, timeoutMs } = options;
  const asking = { timeoutMs };
  const ids = new Set(members.map(({ view }) => view.id));
  if (ids.has(null) || identity.tls !== undefined) return { outsiders: [], unidentified: [] };
  const addresses = new Set(members.map(({ view }) => view.client));
  const others = parseConnectString(hosts).hosts.filter((host) => !addresses.has(formatHostAndPort(host)));
  const asked = others.map((client) => ({ id: -1, role: "participant" as const, addresses: [], client }));
  const views = await viewMembers(asked, { hosts, ...asking });
  const servers = await Promise.all(views.map((view) => askServer({ ...view, id: null, role: null }, asking)));
  const isOutsider = (server: ServerFacts): boolean =>
    !server.view.isServing ||
    differentClusters([...members, server]).length > differentClusters(members).length ||
    (server.settings.has("serverId") && !ids.has(Number(server.settings.get("serverId"))));
  return {
    outsiders: servers.filter(isOutsider),
    unidentified: servers.filter((server) => !isOutsider(server) && !server.settings.has("serverId")),
  };
}

function noQuorum(hosts: string, problems: readonly string[]): Finding {
  return {
    kind: "no-quorum",
    severity: "error",
    where: hosts,
    cause: "No quorum serves: nothing can be written.",
    evidence: problems,
    remedy:
      "Start the servers that do not run, until more than half of the voters do. Only if they are lost for good, back up the remaining members and run vivarium recover on the one with the latest data.",
  };
}

async function examineTree(zk: ZooKeeper, most: number): Promise<Diagnosis> {
  const survey = new TreeSurvey();
  const parents = new Set<string>();
  const walk = walkTree(zk, { most });
  let next = await walk.next();
  for (; next.done !== true; next = await walk.next()) {
    for (const { path, stat, children } of next.value) {
      survey.add({ path, dataBytes: stat.dataLength, children });
      // Who waits for a lock has a numbered node there that ends with its session.
      if (stat.ephemeralOwner !== 0n && /\d{10}$/.test(path)) parents.add(path.slice(0, path.lastIndexOf("/")) || "/");
    }
  }
  const notes = next.value ? [] : [`Only the first ${most.toLocaleString("en-US")} nodes were looked at: see --nodes.`];
  return { findings: [...survey.findings(), ...(await deadlocks(zk, [...parents]))], notes };
}

async function deadlocks(zk: ZooKeeper, paths: readonly string[]): Promise<Finding[]> {
  const { deadlocks: circles } = await inspectLocks(zk, paths);
  return circles.map((circle) => ({
    kind: "deadlock",
    severity: "error",
    where: circle.map(({ waitsFor }) => waitsFor).join(", "),
    cause: "These wait for each other's locks, and will wait for ever.",
    evidence: circle.map(
      ({ sessionId, holder, waitsFor }, index) =>
        `${holder} (session 0x${BigInt.asUintN(64, sessionId).toString(16)}) waits for ${waitsFor}, which ${circle[(index + 1) % circle.length]?.holder} holds.`,
    ),
    remedy:
      "End one of these programs, or delete the node by which it waits. Let all take their locks in the same order, or give up after a time.",
  }));
}
