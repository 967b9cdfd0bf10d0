import {
  ClientOptionError,
  type ClientOptions,
  type EnsembleConfig,
  type EnsembleMember,
  type EnsembleView,
  type ServerView,
  viewEnsemble,
  ZooKeeper,
} from "@vivarium/client";
import { hostProblem, parseConnectString, viewMembers } from "@vivarium/client/internal";
import { parseNonNegativeInteger, parseServerLine, Role, zxidHex } from "@vivarium/core/protocol";
import { COMMAND_CLIENT_OPTIONS } from "../../command-client.ts";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { tableText } from "../../table.ts";
import type { Terminal } from "../../terminal.ts";
import { readIdentityWithDigest } from "../client-options.ts";
import { hasCaughtUp } from "./catch-up.ts";
import { explainChangeFailure } from "./change-failure.ts";
import {
  ChangeRefusedError,
  type ChangeRequest,
  changeFor,
  hasClientPort,
  joinInstructions,
  makeChange,
  QUOTING_ADVICE,
  type QueriedEnsemble,
  riskOf,
  viewNewMembers,
  waitUntilServing,
} from "./member-changes.ts";
import { moveLeader } from "./move-leader.ts";

type MemberChangeRequest = ChangeRequest | { readonly action: "move-leader"; readonly id: number | undefined };

interface Plan {
  readonly request: { readonly action: "list" } | MemberChangeRequest;
  readonly hosts: string;
  readonly identity: ClientOptions;
  readonly timeoutMs: number;
  /** How long a joining server may take to catch up. Undefined adds it without waiting. */
  readonly readyWithinMs: number | undefined;
  /** Accepts an ensemble that cannot tolerate a failure, but not one without a quorum. */
  readonly isConfirmed: boolean;
  readonly ignoresQuorum: boolean;
  readonly asJson: boolean;
}

/** `vivarium member`: lists the members of an ensemble, changes the membership, or transfers leadership. */
export async function memberCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const plan = await readPlan(line);
  const { request, hosts, identity, timeoutMs } = plan;
  await using zk = new ZooKeeper(hosts, { ...COMMAND_CLIENT_OPTIONS, ...identity, requestTimeoutMs: timeoutMs });
  try {
    const queryOptions = { hosts, timeoutMs, tls: identity.tls };
    const initialView = await viewEnsemble(zk, queryOptions);
    const view = { ...initialView, queryOptions: { ...queryOptions, previous: initialView.servers } };
    return request.action === "list"
      ? list(view, plan, terminal)
      : await change(zk, view, { ...plan, request }, terminal);
  } catch (error) {
    const reason = explainChangeFailure(error);
    if (reason === undefined) throw error;
    terminal.printError(`vivarium member: ${reason}\n`);
    return ExitCode.unexpected;
  }
}

function list(view: EnsembleView, { asJson }: Plan, terminal: Terminal): ExitCode {
  terminal.print(asJson ? `${JSON.stringify(toJson(view), null, 2)}\n` : tableOf(view));
  if (!asJson) for (const problem of view.problems) terminal.printError(`${problem}\n`);
  return view.problems.length === 0 ? ExitCode.ok : ExitCode.unexpected;
}

async function change(
  zk: ZooKeeper,
  view: QueriedEnsemble,
  plan: Plan & { readonly request: MemberChangeRequest },
  terminal: Terminal,
): Promise<ExitCode> {
  const { request, readyWithinMs, asJson } = plan;
  if (view.config === undefined) {
    for (const problem of view.problems) terminal.printError(`${problem}\n`);
    return ExitCode.unexpected;
  }
  if (request.action === "move-leader") {
    const leader = await moveLeader(zk, view, request.id);
    const after = await zk.getConfig();
    await waitUntilServing(after, view);
    report(after, asJson, terminal, leader);
    return ExitCode.ok;
  }
  const planned = changeFor(request, view.config);
  if (request.action === "add") {
    const [joining] = await viewNewMembers([request.member], view);
    if (joining?.isServing !== true || joining.state === "standalone")
      terminal.printError(joinInstructions(request.member, view.config));
  }
  if (request.action === "add" && readyWithinMs !== undefined) {
    await waitUntilCaughtUp(request.member, view, readyWithinMs, terminal);
  }
  const risk = await riskOf(planned, view);
  if (risk !== undefined && !(risk.losesQuorum ? plan.ignoresQuorum : plan.isConfirmed)) {
    const remedy = risk.losesQuorum
      ? "start the servers that are down. If only this command cannot reach them, run vivarium member with --ignore quorum."
      : "add --yes to proceed anyway.";
    terminal.printError(`vivarium member: ${risk.text} Nothing was changed; ${remedy}\n`);
    return ExitCode.unexpected;
  }
  const after = await makeChange(zk, planned, view.config);
  await waitUntilServing(after, view);
  report(after, asJson, terminal);
  return ExitCode.ok;
}

/**
 * Waits for a joining server, which syncs from the leader even before it is a member.
 * @throws ChangeRefusedError on timeout
 */
async function waitUntilCaughtUp(
  joining: EnsembleMember,
  { config, queryOptions }: QueriedEnsemble,
  withinMs: number,
  terminal: Terminal,
): Promise<void> {
  const { id } = joining;
  const poll = async () => {
    const servers = await viewMembers([...(config?.members ?? []), joining], queryOptions);
    const { state } = servers.at(-1) ?? {};
    if (state === "unknown") {
      throw new ChangeRefusedError(
        `The client port of server ${id} is unknown, because it shares its host with a member. Start the server, and add its address to --server.`,
      );
    }
    if (state !== "leader" && state !== "standalone") return servers;
    throw new ChangeRefusedError(
      `Server ${id} is running on its own (${state}) instead of following the leader. Its zoo.cfg must list the members, list itself as an observer, and set joinExistingCluster=true.`,
    );
  };
  const onProgress = (progress: string) => terminal.printError(`${progress}\n`);
  if (await hasCaughtUp({ id, poll, withinMs, onProgress })) return;
  throw new ChangeRefusedError(
    `Server ${id} has not caught up within ${withinMs / 1000} s. Nothing was changed; check its log.`,
  );
}

function report({ version, members }: EnsembleConfig, asJson: boolean, terminal: Terminal, leader?: number): void {
  if (asJson) return terminal.print(`${JSON.stringify({ version: zxidHex(version), leader, members }, null, 2)}\n`);
  const idsOf = (role: Role) => members.filter((member) => member.role === role).map(({ id }) => id);
  const observers = idsOf(Role.observer);
  const others = observers.length === 0 ? "" : `; observers: ${observers.join(", ")}`;
  const leads = leader === undefined ? "" : ` Server ${leader} is the leader.`;
  terminal.print(`Done.${leads} Voters: ${idsOf(Role.participant).join(", ")}${others}; version ${zxidHex(version)}\n`);
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const request = readRequest(line);
  const identity = await readIdentityWithDigest(line);
  // Without quotes, a shell ends the command at the semicolon, which drops the client port.
  if (request.action === "add" && !hasClientPort(request.member) && identity.tls === undefined) {
    throw new UsageError(`"${line.operands[0]}" has no client port. ${QUOTING_ADVICE}`);
  }
  return {
    request,
    hosts: readHosts(line.value("server") ?? ""),
    identity,
    readyWithinMs: line.has("when-ready") ? line.number("within") * 1000 : undefined,
    timeoutMs: line.number("timeout"),
    isConfirmed: line.has("yes"),
    ignoresQuorum: line.values("ignore").includes("quorum"),
    asJson: line.has("json"),
  };
}

function readRequest(line: CommandLine): Plan["request"] {
  const action = line.command[1] as Plan["request"]["action"];
  const [operand] = line.operands;
  switch (action) {
    case "list":
      return { action };
    case "move-leader":
      return { action, id: operand === undefined ? undefined : idOf(operand) };
    case "add":
      return { action, member: readServer(operand ?? "", line.has("observer")) };
    case "remove":
    case "promote":
    case "demote":
      return { action, id: idOf(operand) };
  }
}

function idOf(operand: string | undefined): number {
  const id = parseNonNegativeInteger(operand);
  if (id === undefined) throw new UsageError(`expected a numeric server ID, but got "${operand}".`);
  return id;
}

/** Parses `4=zk4:2888:3888;2181`, with or without the `server.` prefix of zoo.cfg. */
function readServer(text: string, isObserver: boolean): Extract<ChangeRequest, { action: "add" }>["member"] {
  const [, id, server = ""] = /^(?:server\.)?(\d+)=(.*)$/.exec(text) ?? [];
  if (id === undefined) throw new UsageError(`expected ID=ADDRESS, but got "${text}". ${QUOTING_ADVICE}`);
  const member = parseServerLine(Number(id), server);
  if ("problem" in member) throw new UsageError(`"${server}": ${member.problem}. ${QUOTING_ADVICE}`);
  for (const { host } of member.addresses) {
    const problem = hostProblem(host);
    if (problem !== undefined) throw new UsageError(`${problem}.`);
  }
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
  const hasTls = servers.some(({ secureClient }) => secureClient !== undefined);
  const columns = ["id", "role", "state", "lag", "latency", "zxid", "address", ...(hasTls ? ["tls"] : [])];
  const rows = servers.map(({ id, role, state, lag, responseTimeMs, zxid, client, secureClient = null }) => [
    id,
    role,
    state,
    lag,
    responseTimeMs === null ? null : `${responseTimeMs} ms`,
    zxid === null ? null : `0x${zxidHex(zxid)}`,
    client,
    ...(hasTls ? [secureClient] : []),
  ]);
  const version = config === undefined || config.version === 0 ? "" : `\nversion ${zxidHex(config.version)}\n`;
  return `${tableText(columns, rows)}${version}`;
}

/** Converts the view for `--json`. Zxids are hexadecimal, as in all other output. */
function toJson({ config, servers, problems }: EnsembleView): unknown {
  const zxid = (server: ServerView) => (server.zxid === null ? null : `0x${zxidHex(server.zxid)}`);
  return {
    version: config === undefined ? null : zxidHex(config.version),
    members: servers.map((server) => ({ ...server, zxid: zxid(server) })),
    problems,
  };
}
