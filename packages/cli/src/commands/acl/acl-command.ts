import { readFileSync } from "node:fs";
import { type ClientOptions, NoAuthError, NoNodeError, RequestError, viewEnsemble, ZooKeeper } from "@vivarium/client";
import { decodeText } from "@vivarium/core/base";
import {
  type ACL,
  type Id,
  Perms,
  parentOf,
  pathProblem,
  READ_ACL_UNSAFE,
  ROLES_PATH,
  TENANTS_PATH,
  type Tenant,
} from "@vivarium/core/protocol";
import { Roles, RolesError } from "@vivarium/server/internal/tree";
import { COMMAND_CLIENT_OPTIONS } from "../../command-client.ts";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { mapPipelined } from "../../shell/index.ts";
import { tableText } from "../../table.ts";
import type { Terminal } from "../../terminal.ts";
import { releaseOf } from "../apache-version.ts";
import { readIdentityWithDigest } from "../client-options.ts";
import { readTenant } from "../tenant/tenant-store.ts";
import { type Decision, decide, OPERATIONS } from "./explain-access.ts";

type AclRequest =
  | { readonly action: "check"; readonly ids: readonly Id[]; readonly path: string; readonly roles: Roles | undefined }
  | { readonly action: "load"; readonly text: Uint8Array; readonly roles: Roles };

interface Plan {
  readonly request: AclRequest;
  readonly hosts: string;
  readonly client: ClientOptions;
  readonly asJson: boolean;
}

/** `vivarium acl`: explains a user's permissions on a node, or loads the ensemble's roles. */
export async function aclCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const plan = await readPlan(line);
  await using zk = new ZooKeeper(plan.hosts, { ...COMMAND_CLIENT_OPTIONS, ...plan.client });
  try {
    const { request } = plan;
    await zk.connected();
    if (request.action === "check") await check(zk, request, plan.asJson, terminal);
    else if (await isEnforceable(zk, plan, terminal)) await load(zk, request, terminal);
    else return ExitCode.unexpected;
    return ExitCode.ok;
  } catch (error) {
    if (!(error instanceof RequestError || error instanceof RolesError)) throw error;
    terminal.printError(`vivarium acl: ${error.message}\n`);
    return ExitCode.unexpected;
  }
}

async function check(
  zk: ZooKeeper,
  { ids, path, roles: rolesOverride }: AclRequest & { readonly action: "check" },
  asJson: boolean,
  terminal: Terminal,
): Promise<void> {
  const roles = rolesOverride ?? (await rolesOf(zk));
  const tenant = await tenantOf(zk, path, terminal);
  const acl = await aclOf(zk, path);
  const parent = parentOf(path);
  const parentAcl = path === "/" ? undefined : await aclOf(zk, parent);
  let decisions: Decision[] = [];
  if (acl !== undefined) {
    for (const [operation, perm] of Object.entries(OPERATIONS))
      decisions.push(decide(operation, perm, { path, acl, roles, ids, tenant }));
  }
  if (parentAcl !== undefined) {
    const [operation, perm] = acl === undefined ? ["create", Perms.CREATE] : ["delete", Perms.DELETE];
    const query = { path: parent, acl: parentAcl, roles, ids, tenant };
    const decision = decide(`${operation} (checked on ${parent})`, perm, query);
    const isRoot = path === tenant?.path;
    decisions.push(isRoot ? { ...decision, operation: `${operation} (superuser only)`, isAllowed: false } : decision);
  }
  // Only a superuser may change the roles, regardless of ACLs and roles.
  if (path === ROLES_PATH)
    decisions = decisions.map((decision) =>
      decision.operation === "read" ? decision : { ...decision, isAllowed: false },
    );
  if (`${path}/`.startsWith(`${TENANTS_PATH}/`))
    decisions = decisions.map((decision) => ({ ...decision, isAllowed: false }));
  if (asJson) return terminal.print(`${JSON.stringify(decisions, null, 2)}\n`);
  if (acl === undefined) terminal.printError(`${path} does not exist.\n`);
  const rows = decisions.map((decision) => [
    decision.operation,
    decision.isAllowed ? "yes" : "no",
    decision.acl ?? "no entry",
    roleText(decision),
  ]);
  terminal.print(tableText(["", "allowed", "ACL entry", tenant === undefined ? "role" : "tenant"], rows));
}

function roleText({ role, tenant }: Decision): string {
  if (tenant !== undefined) return `${tenant.isMember ? "member" : "not a member"} of ${tenant.name}`;
  return role === undefined ? "no roles loaded" : (role ?? "no role");
}

/** Returns the tenant that contains a path, with only its current members. */
async function tenantOf(zk: ZooKeeper, path: string, terminal: Terminal): Promise<Tenant | undefined> {
  try {
    const { children } = await zk.getChildren(TENANTS_PATH);
    for await (const stored of mapPipelined(children, (name) => readTenant(zk, name))) {
      if (stored === undefined || !`${path}/`.startsWith(`${stored.tenant.path}/`)) continue;
      const members = stored.tenant.members.filter(({ untilMs }) => untilMs === undefined || untilMs > Date.now());
      return { ...stored.tenant, members };
    }
  } catch (error) {
    if (!(error instanceof NoAuthError || error instanceof NoNodeError)) throw error;
    if (error instanceof NoAuthError)
      terminal.printError("Tenants are not considered: only the superuser can read them.\n");
  }
  return undefined;
}

/** Returns the ACL of a node, or undefined if the node does not exist. */
async function aclOf(zk: ZooKeeper, path: string): Promise<readonly ACL[] | undefined> {
  try {
    return (await zk.getACL(path)).acl;
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  }
}

async function rolesOf(zk: ZooKeeper): Promise<Roles | null> {
  try {
    return Roles.parse((await zk.getData(ROLES_PATH)).data);
  } catch (error) {
    if (error instanceof NoNodeError) return null;
    throw error;
  }
}

/** Refuses the first roles while a server is known to run Apache ZooKeeper. Existing roles can always be corrected. */
async function isEnforceable(zk: ZooKeeper, { hosts, client }: Plan, terminal: Terminal): Promise<boolean> {
  const { servers } = await viewEnsemble(zk, { hosts, tls: client.tls });
  const apache = servers.filter(({ version }) => releaseOf(version).endsWith("apache")).map(({ client }) => client);
  if (apache.length === 0) return true;
  const hasRoles = (await zk.exists(ROLES_PATH)) !== null;
  const outcome = hasRoles ? "" : " Nothing was changed. Migrate every server first, or use ACLs.";
  terminal.printError(`vivarium acl: Apache ZooKeeper ignores roles, and runs at ${apache.join(", ")}.${outcome}\n`);
  return hasRoles;
}

async function load(
  zk: ZooKeeper,
  { text, roles }: AclRequest & { readonly action: "load" },
  terminal: Terminal,
): Promise<void> {
  // Keep digest hashes unreadable: an attacker could use them for offline password guessing.
  const isSecret = /"digest:/.test(Buffer.from(text).toString());
  const acl = READ_ACL_UNSAFE.map((entry) => (isSecret ? { ...entry, perms: 0 } : entry));
  try {
    if (isSecret) await zk.setACL(ROLES_PATH, acl);
    await zk.setData(ROLES_PATH, text);
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
    await zk.create(ROLES_PATH, text, { acl });
  }
  terminal.print(`Loaded ${roles.size} roles. They apply in addition to the ACLs.\n`);
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const identity = await readIdentityWithDigest(line);
  const requestTimeoutMs = line.number("timeout");
  return {
    request: readRequest(line),
    hosts: line.value("server") ?? "",
    client: { ...identity, requestTimeoutMs, connectTimeoutMs: requestTimeoutMs },
    asJson: line.has("json"),
  };
}

function readRequest(line: CommandLine): AclRequest {
  const [first = "", path = ""] = line.operands;
  if (line.command[1] === "load") return { action: "load", ...readRoles(first) };
  const problem = pathProblem(path);
  if (problem !== undefined) throw new UsageError(`invalid path ${path}: ${problem}.`);
  const file = line.value("roles");
  const roles = file === undefined ? undefined : readRoles(file).roles;
  return { action: "check", ids: [first, ...line.values("id")].flatMap(idsOf), path, roles };
}

/** Parses `scheme:id`. A bare name expands to one identity for each scheme that has user names. */
function idsOf(text: string): Id[] {
  const colon = text.indexOf(":");
  if (colon === -1) return ["sasl", "digest", "token"].map((scheme) => ({ scheme, id: text }));
  return [{ scheme: text.slice(0, colon), id: text.slice(colon + 1) }];
}

/**
 * Reads and parses a roles file.
 * @throws UsageError if the file is unreadable or invalid
 */
function readRoles(file: string): { text: Uint8Array; roles: Roles } {
  try {
    const text = Buffer.from(decodeText(readFileSync(file)));
    return { text, roles: Roles.parse(text) };
  } catch (error) {
    if (error instanceof RolesError || error instanceof UsageError || (error instanceof Error && "code" in error)) {
      throw new UsageError(`${file}: ${error.message}.`);
    }
    throw error;
  }
}
