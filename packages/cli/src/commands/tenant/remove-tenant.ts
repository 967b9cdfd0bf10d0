import { setTimeout as sleep } from "node:timers/promises";
import { BadVersionError, NoNodeError, NotEmptyError, UnimplementedError, type ZooKeeper } from "@vivarium/client";
import { paced } from "@vivarium/client/internal";
import { batches, escapeControls } from "@vivarium/core/base";
import type { Tenant } from "@vivarium/core/protocol";
import type { CommandLine } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import { mapPipelined, walk } from "../../shell/index.ts";
import {
  confirm,
  definitionPath,
  definitionText,
  printResult,
  readName,
  requireTenant,
  type StoredTenant,
  type TenantAction,
  type TenantContext,
  TenantRefusedError,
  warnAboutServers,
} from "./tenant-store.ts";

const POLL_MS = 100;
const BATCH_LIMITS = { maxItems: 500, maxBytes: 64 * 1024, bytesOf: (path: string) => Buffer.byteLength(path) };

/** `vivarium tenant remove`. Each step leaves a state from which the same command continues. */
export function planRemove(line: CommandLine): TenantAction {
  const name = readName(line);
  const data = line.has("delete-data") ? "deleted" : line.has("release-data") ? "released" : "kept";

  return async (context) => {
    const { zk, terminal } = context;
    warnAboutServers(await context.view(), terminal);
    const { tenant, version } = await requireTenant(zk, name);
    const isConfirmed = await remove(context, { tenant, version }, data);
    const { path } = tenant;
    const outcomes = {
      kept: `Its data stays in ${path}, where only the superuser can use it. To delete it, add --delete-data.`,
      deleted: `Deleted ${path}.`,
      released: `Only ACLs protect ${path} now.`,
    };
    printResult(
      context,
      { name, path, data, isConfirmed },
      isConfirmed
        ? [`Removed the tenant ${name}, and closed its sessions.`, outcomes[data]]
        : [`The tenant ${name} may have been removed.`],
    );
    if (isConfirmed) return ExitCode.ok;
    terminal.printError("No server confirmed the change. Run the command again.\n");
    return ExitCode.couldNotCheck;
  };
}

/** Returns as {@link confirm} does. */
async function remove(context: TenantContext, stored: StoredTenant, data: string): Promise<boolean> {
  const { zk } = context;
  const { tenant } = stored;
  const definition = definitionPath(tenant.name);
  let { version } = stored;
  if (!tenant.isRemoved) {
    const text = definitionText({ ...tenant, members: [], isRemoved: true });
    if (!(await confirm(zk.setData(definition, text, { version: version++ })))) return false;
  }
  // The servers find the sessions through the definition and the ephemeral nodes, so both must stay until then.
  await waitUntilSessionsClose(context, tenant);
  if (data === "kept") return true;
  if (data === "deleted" && !(await confirm(deleteData(context, { tenant, version })))) return false;
  return confirm(zk.delete(definition, { version }));
}

/** @throws TenantRefusedError if sessions are still open after the timeout */
async function waitUntilSessionsClose(context: TenantContext, { name, path }: Tenant): Promise<void> {
  const { zk, terminal, timeoutMs } = context;
  const progress = new ProgressLine(terminal);
  // The servers spare the ephemeral nodes that the superuser has created since the removal.
  const removedZxid = (await zk.getData(definitionPath(name))).stat.mzxid;
  const subtree = walk(zk, path, { progress, signal: new AbortController().signal });
  let ephemerals = (await zk.exists(path)) === null ? [] : await ephemeralsAmong(zk, subtree, removedZxid);
  progress.clear();
  for (const endMs = performance.now() + timeoutMs; ; await sleep(POLL_MS)) {
    const sessions = (await context.view()).tenants.find((usage) => usage.name === name)?.sessions ?? 0;
    ephemerals = await ephemeralsAmong(zk, ephemerals, removedZxid);
    const [first] = ephemerals;
    if (sessions === 0 && first === undefined) return;
    if (performance.now() < endMs) continue;
    const remaining =
      first === undefined
        ? "the servers have not closed all their sessions yet"
        : `a session still owns the ephemeral node ${escapeControls(first.path)}`;
    throw new TenantRefusedError(
      `the members of ${name} are locked out, but ${remaining}. The data was kept; run the command again.`,
    );
  }
}

type Located = { readonly path: string };

async function ephemeralsAmong(
  zk: ZooKeeper,
  nodes: AsyncIterable<Located> | Iterable<Located>,
  beforeZxid: number,
): Promise<Located[]> {
  const ephemerals: Located[] = [];
  const read = async ({ path }: Located) => ({ path, stat: await zk.exists(path) });
  for await (const { path, stat } of mapPipelined(nodes, read))
    if (stat !== null && stat.ephemeralOwner !== 0n && stat.czxid < beforeZxid) ephemerals.push({ path });
  return ephemerals;
}

/** Deletes the subtree. Every transaction checks `version`, so that a tenant that is added again keeps its data. */
async function deleteData(context: TenantContext, { tenant, version }: StoredTenant): Promise<void> {
  const { name, path } = tenant;
  const zk = paced(context.zk);
  const guarded = () => zk.multi().check(definitionPath(name), { version });
  try {
    await guarded().deleteSubtree(path).commit();
    return;
  } catch (error) {
    if (error instanceof NoNodeError && error.path === path) return;
    // The subtree is too large for one transaction, or the server's extensions are disabled.
    if (!(error instanceof NotEmptyError || error instanceof UnimplementedError)) throw error;
  }
  const progress = new ProgressLine(context.terminal);
  progress.note(`Deleting ${path} in batches …`);
  while ((await zk.exists(path)) !== null) {
    try {
      const subtree = walk(zk, path, { progress, signal: new AbortController().signal });
      const paths = await Array.fromAsync(subtree, (node) => node.path);
      let deleted = 0;
      for (const batch of batches(paths.toReversed(), BATCH_LIMITS)) {
        const transaction = guarded();
        for (const node of batch) transaction.delete(node);
        await transaction.commit();
        deleted += batch.length;
        progress.count(deleted, "nodes deleted", paths.length);
      }
    } catch (error) {
      if ((error instanceof BadVersionError || error instanceof NoNodeError) && error.path === definitionPath(name)) {
        throw new TenantRefusedError(
          `another command added or removed ${name} meanwhile, so this one stopped. Part of ${path} may be deleted; check vivarium tenant list.`,
        );
      }
      // The subtree has changed since it was listed, for example because an empty container was deleted.
      if (!(error instanceof NoNodeError || error instanceof NotEmptyError)) throw error;
    } finally {
      progress.clear();
    }
  }
}
