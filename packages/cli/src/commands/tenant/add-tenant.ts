import { NodeExistsError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { parseConnectString, type TenantsView } from "@vivarium/client/internal";
import {
  type ACL,
  formatHostAndPort,
  MAX_TENANTS,
  OPEN_ACL_UNSAFE,
  Perms,
  parentOf,
  TENANTS_PATH,
  type Tenant,
} from "@vivarium/core/protocol";
import type { CommandLine } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { readLimits } from "./tenant-limits.ts";
import { checkDigestMembers, generateLogin, readMembers } from "./tenant-members.ts";
import {
  confirm,
  definitionPath,
  definitionText,
  printResult,
  readTenant,
  type StoredTenant,
  type TenantAction,
  type TenantContext,
  TenantRefusedError,
} from "./tenant-store.ts";

/** An ACL cannot be empty, so this one grants nothing. */
const NO_ACCESS: ACL[] = [{ perms: 0, id: { scheme: "world", id: "anyone" } }];
/** Concurrent commands can create the same ancestors. Each lost race leaves fewer of them to create. */
const MAX_ATTEMPTS = 5;

/** `vivarium tenant add` */
export function planAdd(line: CommandLine): TenantAction {
  const [name = ""] = line.operands;
  const requested: Tenant = {
    name,
    path: line.value("path") ?? `/${name}`,
    members: readMembers(line, "member"),
    limits: readLimits(line)({}),
    isRemoved: false,
  };
  definitionText(requested);

  return async (context) => {
    const { zk, terminal } = context;
    const view = await context.view();
    checkServers(view, context, line.values("ignore").includes("members"));
    checkDigestMembers(requested.members, view);
    const removed = await readRemoved(zk, requested, line.has("path"));
    const generated = requested.members.length === 0 ? generateLogin(name, view) : undefined;
    const tenant = {
      ...requested,
      ...(removed && { path: removed.tenant.path }),
      ...(generated && { members: [generated.member] }),
    };
    if (removed === undefined) checkRoom(tenant, view);
    const isConfirmed = await store(zk, tenant, { removed, mayExist: line.has("existing") });

    const connectString = `${clientAddresses(view, context.hosts)}${tenant.path}`;
    const login = generated?.login ?? null;
    const outcome = `Added the tenant ${name}${removed === undefined ? "" : " again, with the data that was kept"}.`;
    printResult(context, { name, path: tenant.path, connectString, usesTls: context.usesTls, login, isConfirmed }, [
      isConfirmed ? outcome : `The tenant ${name} may have been added.`,
      `Connect string:  ${connectString}`,
      ...(context.usesTls ? ["Transport:       TLS"] : []),
      ...(login === null ? [] : [`Digest login:    ${login}`]),
    ]);
    if (isConfirmed) return ExitCode.ok;
    terminal.printError(
      `No server confirmed the change. Keep this output: it is valid if vivarium tenant list shows ${name}. Otherwise add the tenant again.\n`,
    );
    return ExitCode.couldNotCheck;
  };
}

/** Refuses a tenant unless every member of the ensemble is known to enforce it. */
function checkServers({ servers, problems }: TenantsView, { terminal }: TenantContext, ignoresSilent: boolean): void {
  const unsupported = servers.filter(({ state }) => state === "unsupported").map(({ problem }) => problem);
  if (unsupported.length > 0)
    throw new TenantRefusedError(`${unsupported.join(" ")} Nothing was changed; upgrade every server first.`);
  if (problems.length > 0 && !ignoresSilent) {
    throw new TenantRefusedError(
      `${problems.join(" ")} A server that runs Apache ZooKeeper or Vivarium 1.0 cannot enforce tenants, so nothing was changed. Start the server and name it in --server, or add --ignore members if you know that it runs a later version.`,
    );
  }
  for (const problem of problems) terminal.printError(`${problem} Its version was not checked.\n`);
}

/** Returns the removed tenant of the same name, if there is one. @throws TenantRefusedError if it cannot be taken back */
async function readRemoved(zk: ZooKeeper, { name, path }: Tenant, hasPath: boolean): Promise<StoredTenant | undefined> {
  const stored = await readTenant(zk, name);
  if (stored === undefined) return undefined;
  if (!stored.tenant.isRemoved)
    throw new TenantRefusedError(`the tenant ${name} exists. Change it with vivarium tenant set.`);
  if (!hasPath || path === stored.tenant.path) return stored;
  throw new TenantRefusedError(
    `the removed tenant ${name} still has its data in ${stored.tenant.path}. Omit --path to take it back, or run vivarium tenant remove ${name} --delete-data first.`,
  );
}

/** Repeats two checks of the leader, whose error code gives no reason. */
function checkRoom({ path }: Tenant, { tenants }: TenantsView): void {
  const other = tenants.find((it) => `${path}/`.startsWith(`${it.path}/`) || it.path.startsWith(`${path}/`));
  if (other !== undefined) {
    throw new TenantRefusedError(
      `${path} overlaps ${other.path}, which belongs to the ${other.isRemoved ? "removed " : ""}tenant ${other.name}. Tenants cannot be nested; choose another --path.`,
    );
  }
  if (tenants.length < MAX_TENANTS) return;
  throw new TenantRefusedError(
    `an ensemble can have ${MAX_TENANTS} tenants, including removed ones. Remove one with --delete-data first.`,
  );
}

interface StoreOptions {
  readonly removed: StoredTenant | undefined;
  readonly mayExist: boolean;
}

/** Writes the definition, the root and its missing ancestors in one transaction. Returns as {@link confirm} does. */
async function store(zk: ZooKeeper, tenant: Tenant, { removed, mayExist }: StoreOptions): Promise<boolean> {
  const { name, path } = tenant;
  for (let attempt = 1; ; attempt++) {
    const transaction = zk.multi();
    if ((await zk.exists(TENANTS_PATH)) === null) transaction.create(TENANTS_PATH, null, { acl: NO_ACCESS });
    const root = await zk.exists(path);
    if (root === null) {
      const { missing, acl } = await missingAncestors(zk, path);
      for (const ancestor of missing) transaction.create(ancestor, null, { acl });
      // The boundary protects the root, so its ACL need not follow the members.
      transaction.create(path, null, { acl: OPEN_ACL_UNSAFE });
    } else if (root.ephemeralOwner !== 0n) {
      throw new TenantRefusedError(`${path} is an ephemeral node. Choose another --path.`);
    } else if (!mayExist && removed === undefined) {
      throw new TenantRefusedError(
        `${path} exists. Add --existing to make it the tenant's, which locks out every client that is no member, or choose another --path.`,
      );
    } else transaction.check(path);
    if (removed === undefined) transaction.create(definitionPath(name), definitionText(tenant), { acl: NO_ACCESS });
    else transaction.setData(definitionPath(name), definitionText(tenant), { version: removed.version });
    try {
      return await confirm(transaction.commit());
    } catch (error) {
      if (!(error instanceof NodeExistsError || error instanceof NoNodeError) || attempt === MAX_ATTEMPTS) throw error;
      if (error.path === definitionPath(name))
        throw new TenantRefusedError(`another command added or removed ${name} meanwhile. Nothing was changed.`);
    }
  }
}

/**
 * Returns the ancestors to create, parents first, and their ACL. It keeps only the READ permissions of the nearest existing
 * ancestor, so that clients can check their parents, but gain no place to write to.
 */
async function missingAncestors(zk: ZooKeeper, path: string): Promise<{ missing: string[]; acl: ACL[] }> {
  const missing: string[] = [];
  let ancestor = parentOf(path);
  for (; (await zk.exists(ancestor)) === null; ancestor = parentOf(ancestor)) missing.unshift(ancestor);
  const readers = (await zk.getACL(ancestor)).acl.filter(({ perms }) => (perms & Perms.READ) !== 0);
  return { missing, acl: readers.length === 0 ? NO_ACCESS : readers.map(({ id }) => ({ perms: Perms.READ, id })) };
}

/** Returns the servers for the tenant's connect string. If a member's address is unknown, those of `--server` are added. */
function clientAddresses({ servers }: TenantsView, hosts: string): string {
  if (servers.every(({ id, address }) => id === null || address === null)) return hosts.replace(/\/$/, "");
  const seeds = parseConnectString(hosts).hosts.map(formatHostAndPort);
  return [...new Set(servers.flatMap(({ address }) => address ?? seeds))].join();
}
