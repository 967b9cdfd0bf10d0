import { type ACL, parentOf, permsOf, permsText } from "@vivarium/core/protocol";
import { lifetimeFrom, type NodeStat, type TreeStore, toBase64, type Write } from "@vivarium/tree-sync";
import { formatCount } from "../components/format.ts";
import { showCount, type Task } from "../components/task.ts";
import {
  type AclEntry,
  bytesOf,
  type Child,
  childOf,
  listPages,
  multi,
  nameOf,
  type Operation,
  readAcl,
  readNode,
  readWithLifetime,
  writeAcl,
} from "./nodes.ts";
import { batchSize, paced } from "./paced.ts";
import { hasErrorCode, wasAborted, wasRefused } from "./request.ts";

/** Gives the subtree copier access to the ensemble through the gateway, for one {@link Task}. */
export class GatewayStore implements TreeStore {
  // HTTP requests can overtake each other.
  readonly maxInFlight = 1;
  readonly #task: Task;
  readonly #defaultAcl: readonly AclEntry[] | undefined;
  #hasWritten = false;
  #isDeleting = false;

  /** @param defaultAcl the ACL of the new znodes for which the copier has none, instead of the open ACL */
  constructor(task: Task, defaultAcl?: readonly AclEntry[]) {
    this.#task = task;
    this.#defaultAcl = defaultAcl;
  }

  /** Whether any write may have taken effect. */
  get hasWritten(): boolean {
    return this.#hasWritten;
  }

  async *list(root: string, recursive: boolean): ReturnType<TreeStore["list"]> {
    const nodes = await listNodes(root, recursive, this.#task);
    const names = new Map<string, string[]>([...nodes.keys()].map((path) => [path, []]));
    for (const path of nodes.keys()) if (path !== root) names.get(parentOf(path))?.push(nameOf(path));
    for (const [path, { stat, acl, lifetime: reported, isUnreadable, ...encoded }] of nodes) {
      if (isUnreadable || stat === undefined || acl === undefined) yield [path, "unreadable"];
      else {
        const isEphemeral = stat.ephemeralOwner !== "0x0";
        const childNames = names.get(path) ?? [];
        const lifetime = reported && lifetimeFrom(reported);
        yield [path, { data: bytesOf(encoded), acl: acl.map(aclOf), stat, lifetime, isEphemeral, childNames }];
      }
    }
  }

  stat(path: string): Promise<NodeStat | undefined> {
    return statUnless("NONODE", path, this.#task);
  }

  async commit(writes: readonly Write[]): Promise<void> {
    await this.#write(writes, () => multi(writes.map((write) => operationOf(write, this.#defaultAcl))));
    this.#isDeleting = writes.every(({ op }) => op === "delete");
  }

  batchSize(maxWrites: number): number {
    return batchSize(this.#task, maxWrites);
  }

  async setAcl(path: string, acl: readonly ACL[], aversion: number): Promise<void> {
    const { etag } = await paced(() => readAcl(path, this.#task.signal), this.#task);
    const stat = await statUnless("NOAUTH", path, this.#task);
    if (stat !== undefined && stat.aversion !== aversion) throw new Error(`Another client changed the ACL of ${path}.`);
    await this.#write([{ path }], () => writeAcl(path, acl.map(entryOf), etag));
  }

  refusalOf(error: unknown): ReturnType<TreeStore["refusalOf"]> {
    if (hasErrorCode(error, "NONODE")) return "NONODE";
    if (hasErrorCode(error, "NOAUTH")) return "NOAUTH";
    if (hasErrorCode(error, "BADARGUMENTS")) return "BADARGUMENTS";
    return wasRefused(error) ? "other" : undefined;
  }

  describe(error: Error): string {
    return wasAborted(error) ? "Cancelled." : error.message;
  }

  showProgress(done: number, _label: string, total: number): void {
    if (done > 0) showCount(this.#task, this.#isDeleting ? "Deleting the original" : "Writing", { done, total });
  }

  /** Sends a write unless the task was cancelled. A write in flight is never aborted, so that its outcome is known. */
  async #write(targets: readonly { readonly path: string }[], send: () => Promise<unknown>): Promise<void> {
    this.#task.signal.throwIfAborted();
    try {
      await paced(send, this.#task);
      this.#hasWritten = true;
    } catch (error) {
      this.#hasWritten ||= !wasRefused(error) && !wasAborted(error);
      throw namingTargets(error as Error, targets);
    }
  }
}

/** Adds the path to an error that has none, such as one of a proxy or of the network. */
function namingTargets(error: Error, targets: readonly { readonly path: string }[]): Error {
  if (wasAborted(error) || targets.some(({ path }) => error.message.includes(path))) return error;
  const others = targets.length > 1 ? ` and ${formatCount(targets.length - 1, "other node")}` : "";
  error.message = `Writing ${targets[0]?.path}${others} failed. ${error.message}`;
  return error;
}

async function listNodes(root: string, recursive: boolean, task: Task): Promise<Map<string, Child>> {
  const { signal } = task;
  task.showProgress(`Reading ${root}…`);
  const node = await paced(() => readWithLifetime(root, signal), task);
  const { acl } = await paced(() => readAcl(root, signal), task);
  const nodes = new Map<string, Child>([[root, { ...node, name: "", acl }]]);
  if (!recursive) return nodes;
  for await (const page of listPages(root, { recursive, include: "lifetime", signal })) {
    for (const child of page) nodes.set(childOf(root, child.name), child);
    task.showProgress(`Reading ${root}: ${formatCount(nodes.size, "node")} so far`);
  }
  return nodes;
}

/** Returns the Stat of a node, or undefined if the read fails with this error code. */
async function statUnless(code: string, path: string, task: Task): Promise<NodeStat | undefined> {
  try {
    return (await paced(() => readNode(path, task.signal), task)).stat;
  } catch (error) {
    if (hasErrorCode(error, code)) return undefined;
    throw error;
  }
}

export const aclOf = ({ scheme, id, perms }: AclEntry): ACL => ({ id: { scheme, id }, perms: permsOf(perms) ?? 0 });
export const entryOf = ({ id, perms }: ACL): AclEntry => ({
  scheme: id.scheme ?? "",
  id: id.id ?? "",
  perms: permsText(perms),
});

/** Always uses Base64, because JSON escapes can make text six times as long. */
const dataOf = (data: Uint8Array | null) => (data === null ? {} : { base64: toBase64(data) });

function operationOf(write: Write, defaultAcl: readonly AclEntry[] | undefined): Operation {
  if (write.op === "delete") return write;
  if (write.op === "set") return { op: "set", path: write.path, version: write.version, ...dataOf(write.data) };
  const { data, lifetime } = write.entry;
  const acl = write.entry.acl?.map(entryOf) ?? defaultAcl;
  return {
    op: "create",
    path: write.path,
    ...dataOf(data),
    ...(acl && { acl }),
    ...(lifetime === "container" && { kind: lifetime }),
    ...(typeof lifetime === "object" && lifetime),
  };
}
