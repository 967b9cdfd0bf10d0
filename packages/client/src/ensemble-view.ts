/**
 * An ensemble as its members tell of themselves. The membership comes from /zookeeper/config, and needs a quorum; what a
 * server does comes from its word `srvr`, which every server answers, so that there is something to see without one too.
 */
import { type Zxid, zxidCounter, zxidEpoch } from "@vivarium/core/protocol";
import type { TlsOptions } from "@vivarium/core/runtime";
import { hostText, parseConnectString } from "./connect-string.ts";
import type { EnsembleConfig, EnsembleMember } from "./ensemble-members.ts";
import { fourLetterWord } from "./four-letter-word.ts";
import { locateMembers } from "./locate-members.ts";
import type { ZooKeeper } from "./zookeeper.ts";

/** One server of an ensemble, as it was when it was asked. */
export interface ServerView {
  /** Null when nobody could tell who the members are. */
  readonly id: number | null;
  /** What it is in the ensemble: "participant" votes, "observer" does not. Null as above. */
  readonly role: EnsembleMember["role"] | null;
  /** What it does: "leader", "follower", "observer", "standalone", "read-only"; otherwise "not serving", "no answer" or "unknown". */
  readonly state: string;
  /** What it runs: "3.9.5-…", or "3.9.5-vivarium-…"; null as long as it does not say. */
  readonly version: string | null;
  /** Whether it serves clients and belongs to a quorum. */
  readonly isServing: boolean;
  /** "host:port" for clients; null when its line does not say. */
  readonly client: string | null;
  /** Of the last transaction that it has. */
  readonly zxid: Zxid | null;
  /** The epoch of that one: it grows with every new leader. */
  readonly epoch: number | null;
  /** Transactions that the leader has and it has not; null where one of them is unknown, or from another epoch. */
  readonly lag: number | null;
  /** How long it took to answer, in milliseconds; null without an answer. */
  readonly answerMs: number | null;
  /** When it answered last, in milliseconds since 1970; null when it never did. */
  readonly lastContactMs: number | null;
  /** Why there is no answer, as a sentence without its full stop. */
  readonly problem: string | null;
}

/** What `viewEnsemble` gives. */
export interface EnsembleView {
  /** Undefined when no quorum tells. */
  readonly config: EnsembleConfig | undefined;
  /** By id. */
  readonly servers: readonly ServerView[];
  /** What is wrong with it, as sentences; none when all members serve. */
  readonly problems: readonly string[];
}

/** How servers are asked about themselves. */
export interface ViewOptions {
  /** Some of them, as in a connect string. They also help to find members whose lines have no port for clients. */
  hosts: string;
  /** How those are reached. The port in a member's line is always a plain one. */
  tls?: TlsOptions | undefined;
  /** For each of them. Default 5 000 milliseconds. */
  timeoutMs?: number;
  /** What was seen the last time: where the members are, and when a server that is silent now answered last. */
  before?: readonly ServerView[];
}

type Asked = Pick<ServerView, "id" | "role" | "client"> & { readonly isTls: boolean };
type Answer = Pick<ServerView, "state" | "version" | "zxid" | "answerMs" | "problem">;

const DEFAULT_TIMEOUT_MS = 5000;
const SERVING: readonly string[] = ["leader", "follower", "observer", "standalone"];

/**
 * Who belongs to the ensemble, and how each of them is. Without a quorum, it tells of the servers in `hosts`, and in
 * `problems` why there are no others; it does not reject.
 */
export async function viewEnsemble(zk: ZooKeeper, options: ViewOptions): Promise<EnsembleView> {
  const { hosts, timeoutMs = DEFAULT_TIMEOUT_MS } = options;
  const config = await zk.getConfig({ timeoutMs }).catch((error: Error) => error);
  const members = config instanceof Error ? [] : config.members;
  const given = parseConnectString(hosts).hosts.map((host) => ({
    id: null,
    role: null,
    client: hostText(host),
    isTls: true,
  }));
  const servers = members.length > 0 ? await viewMembers(members, options) : await viewAll(given, options);
  if (!(config instanceof Error)) return { config, servers, problems: problemsOf(servers) };
  return { config: undefined, servers, problems: [`No quorum says who the members are: ${config.message}.`] };
}

/** How each of these is, in their order; they need not belong to the ensemble yet. */
export async function viewMembers(members: readonly EnsembleMember[], options: ViewOptions): Promise<ServerView[]> {
  const { hosts, tls, timeoutMs = DEFAULT_TIMEOUT_MS, before = [] } = options;
  const known = new Map(before.map(({ id, client }) => [id, client]));
  const clients = await locateMembers(members, { hosts, tls, timeoutMs, known });
  const asked = members.map(({ id, role, client }, at) => {
    return { id, role, client: clients[at] ?? null, isTls: client === undefined };
  });
  return viewAll(asked, options);
}

async function viewAll(asked: readonly Asked[], options: ViewOptions): Promise<ServerView[]> {
  const answers = await Promise.all(asked.map((server) => ask(server, options)));
  const last = answers.find(({ state }) => state === "leader")?.zxid ?? null;
  const nowMs = Date.now();
  return asked.map(({ id, role, client }, at) => {
    const answer = answers[at] as Answer;
    const { state, zxid } = answer;
    const epoch = zxid === null ? null : zxidEpoch(zxid);
    const isComparable = last !== null && zxid !== null && epoch === zxidEpoch(last);
    const before = options.before?.find((one) => one.id === id && one.client === client);
    return {
      id,
      role,
      client,
      isServing: SERVING.includes(state),
      ...answer,
      epoch,
      // The leader was not asked at the very same moment.
      lag: isComparable ? Math.max(0, zxidCounter(last) - zxidCounter(zxid)) : null,
      lastContactMs: answer.answerMs === null ? (before?.lastContactMs ?? null) : nowMs,
    };
  });
}

async function ask({ client, isTls }: Asked, { timeoutMs = DEFAULT_TIMEOUT_MS, tls }: ViewOptions): Promise<Answer> {
  const silent = { state: "no answer", version: null, zxid: null, answerMs: null };
  if (client === null) {
    return { ...silent, state: "unknown", problem: "its line in the configuration has no client port" };
  }
  const startedMs = performance.now();
  try {
    const answer = await fourLetterWord(client, "srvr", { timeoutMs, tls: isTls ? tls : undefined });
    const answerMs = Math.round(performance.now() - startedMs);
    const version = /^Zookeeper version: ([^,\s]+)/.exec(answer)?.[1] ?? null;
    const mode = /^Mode: (.+)$/m.exec(answer)?.[1];
    const zxid = /^Zxid: 0x([0-9a-f]+)$/m.exec(answer)?.[1];
    if (mode === undefined) return { ...silent, state: "not serving", answerMs, problem: answer.trim() };
    return {
      state: mode,
      version,
      zxid: zxid === undefined ? null : Number.parseInt(zxid, 16),
      answerMs,
      problem: null,
    };
  } catch (error) {
    return { ...silent, problem: (error as Error).message };
  }
}

function problemsOf(servers: readonly ServerView[]): string[] {
  const problems = servers
    .filter(({ isServing }) => !isServing)
    .map(({ id, client, state, problem }) => {
      const name = id === null ? client : `Server ${id}`;
      return `${name}: ${problem ?? state}.`;
    });
  const leaders = servers.filter(({ state }) => state === "leader" || state === "standalone").length;
  if (leaders === 0) problems.push("None of them says that it leads.");
  return problems;
}
