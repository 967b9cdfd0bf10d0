/** `vivarium member`: who belongs to an ensemble and how each of them is, and who comes, goes, votes and leads. */
import {
  ClientOptionError,
  type ClientOptions,
  type EnsembleConfig,
  type EnsembleMember,
  type EnsembleView,
  parseConnectString,
  type ServerView,
  viewEnsemble,
  viewMembers,
  ZooKeeper,
} from "@vivarium/client";
import { parseServerLine, Role, readWholeNumber, zxidHex } from "@vivarium/core/protocol";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { readAuth } from "../auth-file.ts";
import { identityOptions, readIdentity } from "../identity-options.ts";
import { hasCaughtUp } from "./catching-up.ts";
import { explainChangeFailure } from "./change-failure.ts";
import {
  type AskedEnsemble,
  ChangeRefused,
  changeFor,
  joinInstructions,
  makeChange,
  riskOf,
  untilTheyServe,
  type Wish,
} from "./member-changes.ts";
import { moveLeader } from "./move-leader.ts";
import { tableText } from "./table-text.ts";

const DEFAULT_HOSTS = "localhost:2181";

const options: readonly OptionSpec[] = [
  {
    name: "server",
    short: "s",
    value: "HOSTS",
    doc: `Some of its servers: host:port,host:port (default ${DEFAULT_HOSTS})`,
  },
  {
    name: "auth-file",
    value: "FILE",
    doc: "Who may change members: a file with super:PASSWORD (or VIVARIUM_AUTH=...)",
  },
  ...identityOptions,
  { name: "timeout", value: "MS", doc: "How long to wait for an answer (default 10000)" },
  { name: "observer", doc: "With add: without a vote" },
  { name: "when-ready", doc: "With add: as soon as the server has copied all data and keeps up" },
  { name: "within", value: "S", doc: "How long that may take, in seconds (default 3600)" },
  { name: "yes", doc: "Also a change after which fewer servers may fail" },
  { name: "json", doc: "The result as JSON" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Tells who belongs to an ensemble of ZooKeeper, Vivarium's or Apache's, and changes that while it serves.

  vivarium member list             each server with what it does, how far it is behind, and how fast it answered
  vivarium member add SERVER       a server started with joinExistingCluster=true; SERVER: '4=zk4:2888:3888;2181'
  vivarium member remove ID        one that leaves; it goes on running, without a vote
  vivarium member promote ID       an observer gets a vote
  vivarium member demote ID        a voter becomes an observer
  vivarium member move-leader [ID] the leader hands over without an election, to that server or to the best one

${optionsHelp(options)}

It ends with 0 when all members serve or the change was made, with 1 when one does not or it was refused, and with 2 for
words that make no sense. docs/membership.md tells the rest.
`;

export interface MemberCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
}

type ChangeWish = Wish | { readonly action: "move-leader"; readonly id: number | undefined };

interface Plan {
  readonly wish: { readonly action: "list" } | ChangeWish;
  readonly hosts: string;
  /** "super:PASSWORD" */
  readonly auth: string | undefined;
  readonly identity: ClientOptions;
  readonly timeoutMs: number;
  /** How long a server that is to join may take to catch up; undefined when it joins at once. */
  readonly readyWithinMs: number | undefined;
  readonly mayRisk: boolean;
  readonly asJson: boolean;
}

export async function memberCommand({ words, terminal }: MemberCommandOptions): Promise<ExitCode> {
  const plan = await planOf({ name: "member", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const { wish, hosts, identity, timeoutMs } = plan;
  const zk = new ZooKeeper(hosts, { ...identity, requestTimeoutMs: timeoutMs });
  try {
    const asking = { hosts, timeoutMs, tls: identity.tls };
    const seen = await viewEnsemble(zk, asking);
    const view = { ...seen, asking: { ...asking, before: seen.servers } };
    return wish.action === "list" ? list(view, plan, terminal) : await change(zk, view, { ...plan, wish }, terminal);
  } catch (error) {
    const reason = explainChangeFailure(error);
    if (reason === undefined) throw error;
    terminal.complain(`vivarium member: ${reason}\n`);
    return ExitCode.unexpected;
  } finally {
    await zk.close();
  }
}

function list(view: EnsembleView, { asJson }: Plan, terminal: Terminal): ExitCode {
  terminal.print(asJson ? `${JSON.stringify(forPrograms(view), null, 2)}\n` : tableOf(view));
  if (!asJson) for (const problem of view.problems) terminal.complain(`${problem}\n`);
  return view.problems.length === 0 ? ExitCode.ok : ExitCode.unexpected;
}

async function change(
  zk: ZooKeeper,
  view: AskedEnsemble,
  plan: Plan & { readonly wish: ChangeWish },
  terminal: Terminal,
): Promise<ExitCode> {
  const { wish, auth, readyWithinMs, asJson } = plan;
  if (view.config === undefined) {
    for (const problem of view.problems) terminal.complain(`${problem}\n`);
    return ExitCode.unexpected;
  }
  if (auth !== undefined) await zk.addAuth("digest", auth);
  if (wish.action === "move-leader") {
    const leader = await moveLeader(zk, view, wish.id);
    const after = await zk.getConfig();
    await untilTheyServe(after, view);
    report(after, asJson, terminal, leader);
    return ExitCode.ok;
  }
  const planned = changeFor(wish, view.config);
  if (wish.action === "add") {
    const [joining] = await viewMembers([wish.member], view.asking);
    if (joining?.isServing !== true || joining.state === "standalone")
      terminal.complain(joinInstructions(wish.member, view.config));
  }
  if (wish.action === "add" && readyWithinMs !== undefined) {
    await untilReady(wish.member, view, readyWithinMs, terminal);
  }
  const risk = plan.mayRisk ? undefined : await riskOf(planned, view);
  if (risk !== undefined) {
    terminal.complain(`vivarium member: ${risk} Nothing was changed; add --yes if that is meant.\n`);
    return ExitCode.unexpected;
  }
  const after = await makeChange(zk, planned, view.config);
  await untilTheyServe(after, view);
  report(after, asJson, terminal);
  return ExitCode.ok;
}

/** A server that nobody has taken in yet learns all the same. @throws ChangeRefused when it has not caught up in time */
async function untilReady(
  joining: EnsembleMember,
  { config, asking }: AskedEnsemble,
  withinMs: number,
  terminal: Terminal,
): Promise<void> {
  const { id } = joining;
  const look = async () => {
    const servers = await viewMembers([...(config?.members ?? []), joining], asking);
    const { state } = servers.at(-1) ?? {};
    if (state !== "leader" && state !== "standalone") return servers;
    throw new ChangeRefused(
      `Server ${id} runs by itself (${state}) and follows no leader. Its zoo.cfg must list the members, list itself as an observer, and set joinExistingCluster=true.`,
    );
  };
  const tell = (progress: string) => terminal.complain(`${progress}\n`);
  if (await hasCaughtUp({ id, look, withinMs, tell })) return;
  throw new ChangeRefused(
    `Server ${id} has not caught up within ${withinMs / 1000} s. Nothing was changed; look at its log.`,
  );
}

function report({ version, members }: EnsembleConfig, asJson: boolean, terminal: Terminal, leader?: number): void {
  if (asJson) return terminal.print(`${JSON.stringify({ version: zxidHex(version), leader, members }, null, 2)}\n`);
  const idsOf = (role: Role) => members.filter((member) => member.role === role).map(({ id }) => id);
  const observers = idsOf(Role.observer);
  const others = observers.length === 0 ? "" : `; observers: ${observers.join(", ")}`;
  const leads = leader === undefined ? "" : ` Server ${leader} leads.`;
  terminal.print(`Done.${leads} Voters: ${idsOf(Role.participant).join(", ")}${others}; version ${zxidHex(version)}\n`);
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const withinS = wholeNumber(line, { name: "within", from: 1, to: 1_000_000, otherwise: 3600 });
  return {
    wish: readWish(line),
    hosts: readHosts(line.value("server") ?? DEFAULT_HOSTS),
    auth: readAuth(line.value("auth-file")),
    identity: await readIdentity(line),
    readyWithinMs: line.has("when-ready") ? withinS * 1000 : undefined,
    timeoutMs: wholeNumber(line, { name: "timeout", from: 1, to: 600_000, otherwise: 10_000 }),
    mayRisk: line.has("yes"),
    asJson: line.has("json"),
  };
}

function readWish(line: CommandLine): Plan["wish"] {
  const [action, operand, ...others] = line.operands;
  const left = action === "list" ? operand : others[0];
  if (left !== undefined) throw new UsageError(`what is ${left}? Servers to ask are named by --server HOSTS.`);
  switch (action) {
    case "list":
      return { action };
    case "move-leader":
      return { action, id: operand === undefined ? undefined : idOf(operand, action) };
    case "add":
      return { action, member: readServer(operand ?? "", line.has("observer")) };
    case "remove":
    case "promote":
    case "demote":
      return { action, id: idOf(operand, action) };
    default:
      throw new UsageError(
        `${action === undefined ? "what about the members?" : `what is ${action}?`} Write list, add, remove, promote, demote or move-leader.`,
      );
  }
}

function idOf(operand: string | undefined, action: string): number {
  const id = readWholeNumber(operand);
  if (id === undefined) throw new UsageError(`which server? Write its id: vivarium member ${action} 3.`);
  return id;
}

/** `4=zk4:2888:3888;2181`, also with the `server.` that it has in a zoo.cfg. */
function readServer(text: string, isObserver: boolean): Extract<Wish, { action: "add" }>["member"] {
  const example = "Write it in quotes, as in zoo.cfg: '4=zk4:2888:3888;2181'.";
  const [, id, server = ""] = /^(?:server\.)?(\d+)=(.*)$/.exec(text) ?? [];
  if (id === undefined) throw new UsageError(`which server? ${example}`);
  const member = parseServerLine(Number(id), server);
  if ("problem" in member) throw new UsageError(`"${server}": ${member.problem}. ${example}`);
  // A shell takes what stands behind a semicolon for the next command.
  if (member.client === undefined) throw new UsageError(`"${server}" has no port for clients. ${example}`);
  return isObserver ? { ...member, role: Role.observer } : member;
}

function readHosts(text: string): string {
  try {
    parseConnectString(text);
    return text;
  } catch (error) {
    if (error instanceof ClientOptionError) throw new UsageError(`--server ${error.message}.`);
    throw error;
  }
}

function tableOf({ config, servers }: EnsembleView): string {
  const columns = ["id", "role", "state", "lag", "answer", "zxid", "clients"];
  const rows = servers.map(({ id, role, state, lag, answerMs, zxid, client }) => [
    id,
    role,
    state,
    lag,
    answerMs === null ? null : `${answerMs} ms`,
    zxid === null ? null : `0x${zxidHex(zxid)}`,
    client,
  ]);
  const version = config === undefined || config.version === 0 ? "" : `\nversion ${zxidHex(config.version)}\n`;
  return `${tableText(columns, rows)}${version}`;
}

/** Zxids are hexadecimal, as everywhere else where people and programs meet them. */
function forPrograms({ config, servers, problems }: EnsembleView): unknown {
  const zxid = (server: ServerView) => (server.zxid === null ? null : `0x${zxidHex(server.zxid)}`);
  return {
    version: config === undefined ? null : zxidHex(config.version),
    members: servers.map((server) => ({ ...server, zxid: zxid(server) })),
    problems,
  };
}
