import { join } from "node:path";
import { escapeControls, isProgrammingError } from "@vivarium/core/base";
import { type Id, Perms } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import {
  changeFields,
  type DataFiles,
  FormerTenants,
  type HistoryReader,
  historyOf,
  type NodeChange,
  readableChange,
} from "@vivarium/server/internal/data-files";
import type { ServerInService } from "@vivarium/server/internal/service";
import { isSuperuser, NONE } from "@vivarium/server/internal/tree";
import { type Command, type CommandContext, type CommandResponse, errorResponse } from "./command.ts";

/**
 * The history of a node, read from this server's logs. The caller must be allowed to read the node now, or when it was
 * deleted. Each entry is also authorized by the ACL that the node had at the time.
 * Apache ZooKeeper has no such command.
 */
export const historyCommands: readonly Command[] = [
  {
    names: ["history"],
    access: { origin: "vivarium", exposes: "history", changes: "nothing", filtersByAcl: true },
    respond: history,
  },
];

/** The maximum number of changes in one response. The newest are kept. */
const MAX_CHANGES = 200;
/** The limit on the changes in one response, as JSON. The newest change is sent even if it is larger. */
const MAX_DATA_BYTES = 8 << 20;
const ACL_ENTRY_BYTES = 64;

/** Servers whose logs are being read. The scan is expensive, so each server runs only one at a time. */
const busy = new WeakSet<object>();

async function history(server: ServerInService, { query, caller }: CommandContext): Promise<CommandResponse> {
  const { auth, config, log, tree } = server;
  const path = query.get("path") ?? "";
  if (!path.startsWith("/")) return errorResponse(400, "missing or invalid path: use ?path=/config/app, for example");
  const reader = readerOf(server, path, caller.ids);
  const node = tree.nodes.findPath(path);
  const isDenied =
    node === NONE
      ? auth.isBarred(tree.tenants, path, caller.ids)
      : !reader.hasPermission(tree.acls.get(tree.nodes.aclId(node)), Perms.READ);
  if (isDenied) return errorResponse(403, "Not authorized: the history of a node needs READ permission on it");
  if (busy.has(config)) return errorResponse(429, "another history request is in progress; try again shortly");
  busy.add(config);
  try {
    const directory = (parent: string) => join(parent, "version-2");
    const files = { disk: new NodeDisk(), snapshots: directory(config.dataDir), logs: directory(config.dataLogDir) };
    const former = isSuperuser(caller.ids)
      ? undefined
      : new FormerTenants(path, { hasTenants: !tree.tenants.isUnused });
    const { changes, problems } = await newestChanges(files, path, reader, former);
    return { data: { path, changes: newestThatFit(changes), problems } };
  } catch (error) {
    if (isProgrammingError(error)) throw error;
    log.warn("the admin command history failed", { path, problem: (error as Error).message });
    return errorResponse(500, (error as Error).message);
  } finally {
    busy.delete(config);
  }
}

/** Checks each entry against the ACL at the time of the entry, and against the current roles and tenants. */
function readerOf({ auth, tree }: ServerInService, path: string, ids: readonly Id[]): HistoryReader {
  return {
    isExemptFromRoles: auth.isExemptFromRoles(ids),
    hasPermission: (acl, perms) => auth.permits(tree, { path, acl }, perms, ids),
  };
}

const WITHHELD_MESSAGE =
  "Some changes are not listed: the node's ACL at that time did not let you read it, or is no longer known, or the node may have belonged to a former tenant. The superuser sees all changes";

/** The newest changes that the reader may see, oldest first. */
async function newestChanges(
  files: DataFiles,
  path: string,
  reader: HistoryReader,
  former: FormerTenants | undefined,
): Promise<{ changes: NodeChange[]; problems: string[] }> {
  let isWithheld = false;
  const changes: NodeChange[] = [];
  let bytes = 0;
  const reading = historyOf(files, path, former);
  let next = await reading.next();
  for (; next.done !== true; next = await reading.next()) {
    for (const loggedChange of next.value) {
      const change = readableChange(withLastAcl(loggedChange), reader);
      isWithheld ||= change === undefined;
      // A node is often created with the open ACL and protected afterwards. Deleting it must not reveal its first data.
      if (change === undefined && loggedChange.what === "deleted") {
        for (const earlier of changes.splice(changes.findLastIndex(({ what }) => what === "deleted") + 1))
          bytes -= sizeOf(earlier);
      }
      if (change === undefined) continue;
      changes.push(change);
      bytes += sizeOf(change);
      while (changes.length > MAX_CHANGES || (bytes > MAX_DATA_BYTES && changes.length > 1)) {
        bytes -= sizeOf(changes.shift() as NodeChange);
      }
    }
  }
  const later = changes.filter(({ header }) => header.zxid > (former?.throughZxid ?? -1));
  isWithheld ||= later.length < changes.length;
  return { changes: later, problems: isWithheld ? [...next.value, WITHHELD_MESSAGE] : next.value };
}

/** Adds the ACL to a delete. A restore needs it, and the change that set it may be too old to be listed. */
const withLastAcl = (change: NodeChange): NodeChange =>
  change.what === "deleted" && change.aclAtTheTime !== undefined ? { ...change, acl: change.aclAtTheTime } : change;

/** Formats the newest changes that fit into a response. JSON takes up to six bytes for each byte of data. */
function newestThatFit(changes: readonly NodeChange[]): object[] {
  const fitting: object[] = [];
  let bytes = 0;
  for (const change of changes.toReversed()) {
    const fields = changeFields(change);
    bytes += Buffer.byteLength(escapeControls(JSON.stringify(fields)));
    if (bytes > MAX_DATA_BYTES && fitting.length > 0) break;
    fitting.unshift(fields);
  }
  return fitting;
}

/**
 * Estimates the memory that a change holds during the scan, which is much cheaper than encoding it. The ACL is
 * included, because it can be as large as the data.
 */
function sizeOf({ before, after, acl = [] }: NodeChange): number {
  return acl.reduce(
    (sum, { id }) => sum + ACL_ENTRY_BYTES + (id.id?.length ?? 0),
    (before?.length ?? 0) + (after?.length ?? 0),
  );
}
