/** `vivarium acl`: why a user may do something with a node or may not, and the roles of an ensemble. */
import { readFileSync } from "node:fs";
import { type ClientOptions, NoNodeError, RequestError, ZooKeeper } from "@vivarium/client";
import {
  type ACL,
  type Id,
  Perms,
  parentPath,
  pathProblem,
  READ_ACL_UNSAFE,
  ROLES_PATH,
} from "@vivarium/core/protocol";
import { Roles, RolesError } from "@vivarium/server/internal/tree";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { readAuth } from "../auth-file.ts";
import { identityOptions, readIdentity } from "../identity-options.ts";
import { tableText } from "../members/table-text.ts";
import { DEEDS, type Decision, decide } from "./explain-access.ts";

const DEFAULT_HOSTS = "localhost:2181";

const options: readonly OptionSpec[] = [
  { name: "server", short: "s", value: "HOSTS", doc: `host:port,host:port (default ${DEFAULT_HOSTS})` },
  { name: "id", value: "ID", multiple: true, doc: "With check: what else the user proves, such as ip:10.0.0.7" },
  { name: "roles", value: "FILE", doc: "With check: as if these were the roles" },
  { name: "auth-file", value: "FILE", doc: "Who asks: a file with super:PASSWORD (or VIVARIUM_AUTH=...)" },
  ...identityOptions,
  { name: "timeout", value: "MS", doc: "How long to wait for an answer (default 10000)" },
  { name: "json", doc: "The result as JSON" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Tells who may do what in a ZooKeeper, and why.

  vivarium acl check USER PATH   what USER may do with a node, by which entry of its ACL and by which role
  vivarium acl load FILE         the roles of an ensemble become those of FILE, on all servers at once

USER is an identity as ACLs have it, sasl:alice or token:groups=dev; alice alone is whoever is called so, by any scheme.

${optionsHelp(options)}

docs/security.md tells what roles are.
`;

type Wish =
  | { readonly action: "check"; readonly ids: readonly Id[]; readonly path: string; readonly roles: Roles | undefined }
  | { readonly action: "load"; readonly text: Uint8Array; readonly roles: Roles };

interface Plan {
  readonly wish: Wish;
  readonly hosts: string;
  readonly client: ClientOptions;
  readonly asJson: boolean;
}

export async function aclCommand({ words, terminal }: { words: readonly string[]; terminal: Terminal }) {
  const plan = await planOf({ name: "acl", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const zk = new ZooKeeper(plan.hosts, plan.client);
  try {
    const { wish } = plan;
    await zk.connected();
    if (wish.action === "check") await check(zk, wish, plan.asJson, terminal);
    else await load(zk, wish, terminal);
    return ExitCode.ok;
  } catch (error) {
    if (!(error instanceof RequestError || error instanceof RolesError)) throw error;
    terminal.complain(`vivarium acl: ${error.message}\n`);
    return ExitCode.unexpected;
  } finally {
    await zk.close();
  }
}

async function check(
  zk: ZooKeeper,
  { ids, path, roles: wanted }: Wish & { readonly action: "check" },
  asJson: boolean,
  terminal: Terminal,
): Promise<void> {
  const roles = wanted ?? (await rolesOf(zk));
  const acl = await aclOf(zk, path);
  const parent = parentPath(path) || "/";
  const parentAcl = path === "/" ? undefined : await aclOf(zk, parent);
  let decisions: Decision[] = [];
  if (acl !== undefined) {
    for (const [what, perm] of Object.entries(DEEDS)) decisions.push(decide(what, perm, { path, acl, roles, ids }));
  }
  if (parentAcl !== undefined) {
    const [what, perm] = acl === undefined ? ["create it", Perms.CREATE] : ["delete it", Perms.DELETE];
    decisions.push(decide(`${what} (asked of ${parent})`, perm, { path: parent, acl: parentAcl, roles, ids }));
  }
  // Whatever ACL and roles say, only a super user changes the roles.
  if (path === ROLES_PATH)
    decisions = decisions.map((one) => (one.what === "read" ? one : { ...one, isAllowed: false }));
  if (asJson) return terminal.print(`${JSON.stringify(decisions, null, 2)}\n`);
  if (acl === undefined) terminal.complain(`${path} does not exist.\n`);
  const rows = decisions.map(({ what, isAllowed, acl, role }) => [
    what,
    isAllowed ? "yes" : "no",
    acl ?? "no entry",
    role === undefined ? "there are none" : (role ?? "no role"),
  ]);
  terminal.print(tableText(["", "allowed", "by its ACL", "by a role"], rows));
}

/** Undefined where there is no such node. */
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

async function load(
  zk: ZooKeeper,
  { text, roles }: Wish & { readonly action: "load" },
  terminal: Terminal,
): Promise<void> {
  // Whoever reads the hash of a digest can guess its password at leisure.
  const isSecret = /"digest:/.test(Buffer.from(text).toString());
  const acl = READ_ACL_UNSAFE.map((entry) => (isSecret ? { ...entry, perms: 0 } : entry));
  try {
    if (isSecret) await zk.setACL(ROLES_PATH, acl);
    await zk.setData(ROLES_PATH, text);
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
    await zk.create(ROLES_PATH, text, { acl });
  }
  terminal.print(`Done: ${roles.size} roles say who may do what, beside the ACLs.\n`);
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const auth = readAuth(line.value("auth-file"));
  const identity = await readIdentity(line);
  const proofs = [...(identity.auth ?? []), ...(auth === undefined ? [] : [{ scheme: "digest", auth }])];
  const requestTimeoutMs = wholeNumber(line, { name: "timeout", from: 1, to: 600_000, otherwise: 10_000 });
  return {
    wish: readWish(line),
    hosts: line.value("server") ?? DEFAULT_HOSTS,
    client: { ...identity, auth: proofs, requestTimeoutMs, connectTimeoutMs: requestTimeoutMs },
    asJson: line.has("json"),
  };
}

function readWish(line: CommandLine): Wish {
  const [action, ...operands] = line.operands;
  const [first, path, ...others] = operands;
  if (action === "load" && first !== undefined && path === undefined) return { action, ...readRoles(first) };
  if (action !== "check" || first === undefined || path === undefined || others.length > 0) {
    throw new UsageError("Write vivarium acl check USER PATH, or vivarium acl load FILE.");
  }
  const problem = pathProblem(path);
  if (problem !== undefined) throw new UsageError(`the path ${path}: ${problem}.`);
  const file = line.value("roles");
  const roles = file === undefined ? undefined : readRoles(file).roles;
  return { action, ids: [first, ...line.values("id")].flatMap(idsOf), path, roles };
}

/** A name alone is that of each scheme that has names. */
function idsOf(text: string): Id[] {
  const colon = text.indexOf(":");
  if (colon === -1) return ["sasl", "digest", "token"].map((scheme) => ({ scheme, id: text }));
  return [{ scheme: text.slice(0, colon), id: text.slice(colon + 1) }];
}

/** @throws UsageError that says what is wrong with the file */
function readRoles(file: string): { text: Uint8Array; roles: Roles } {
  try {
    const text = readFileSync(file);
    return { text, roles: Roles.parse(text) };
  } catch (error) {
    if (error instanceof RolesError || (error instanceof Error && "code" in error)) {
      throw new UsageError(`${file}: ${error.message}.`);
    }
    throw error;
  }
}
