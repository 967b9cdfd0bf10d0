import { childPath, NoAuthError, type ZooKeeper } from "@vivarium/client";
import { ignoring, parentOf } from "@vivarium/client/internal";
import { compareSequence, type Member } from "../locking/index.ts";
import { type ContenderKind, parseContender } from "../locks/contender-kinds.ts";
import { countHolders, semaphoreMutexOf, semaphoreWaiters } from "../locks/holder-count.ts";
import { SEMAPHORE_NODES } from "../locks/semaphore.ts";
import {
  type ChildrenSample,
  describeFirst,
  type Inspection,
  type NodeSummary,
  readEach,
  sampleChildren,
  summaryOf,
  visitChildren,
} from "./inspection.ts";

export interface ContendersView {
  /** A "lock" can also be an election with Curator's `LeaderSelector` or kazoo's `Election`, whose nodes are the same. */
  readonly type: "election" | "lock" | "semaphore";
  readonly total: number;
  /** How many of the first contenders are holders. An election has one, the leader. */
  readonly holders: number;
  /** In queue order. */
  readonly contenders: readonly (NodeSummary & { readonly isHolder: boolean; readonly isShared: boolean })[];
}

export interface GroupView {
  readonly type: "group";
  readonly total: number;
  /** Oldest first. If the server lists children in no particular order, they are not necessarily the oldest of all. */
  readonly members: readonly NodeSummary[];
}

const TYPES: Readonly<Partial<Record<ContenderKind, ContendersView["type"]>>> = {
  candidate: "election",
  exclusive: "lock",
  shared: "lock",
  lease: "semaphore",
};

/** The estimated memory of a contender besides its path. It also bounds the number that are sorted. */
const CONTENDER_BYTES = 256;

function parseWaiter(name: string) {
  const contender = parseContender(name);
  return contender !== undefined && contender.kind in TYPES ? contender : undefined;
}

/** Whether the name is that of a node of a lock, an election or a semaphore. */
export const isWaiter = (name: string): boolean => parseWaiter(name) !== undefined;

/** Returns the path of the leases if this path is the leases or the mutex of a semaphore that is in use. */
export async function leasesAround(zk: ZooKeeper, path: string): Promise<string | undefined> {
  if (!Object.values(SEMAPHORE_NODES).some((name) => path.endsWith(`/${name}`))) return undefined;
  const leases = childPath(parentOf(path), SEMAPHORE_NODES.leases);
  const [name = ""] = (await sampleChildren(zk, leases, 1))?.names ?? [];
  return parseContender(name)?.kind === "lease" ? leases : undefined;
}

type Contender = Member<ContenderKind> & { readonly path: string };

async function listContenders(inspection: Inspection, path: string): Promise<Contender[]> {
  const all: Contender[] = [];
  await visitChildren(inspection, path, (name) => {
    const contender = parseWaiter(name);
    if (contender === undefined) return;
    inspection.reserveMemory(CONTENDER_BYTES + 2 * (path.length + name.length));
    all.push({ ...contender, path: childPath(path, name) });
  });
  return all.sort(compareSequence);
}

/** @param path the parent of the contenders, which for a semaphore are its leases */
export async function contendersView(inspection: Inspection, path: string): Promise<ContendersView> {
  let all = await listContenders(inspection, path);
  const { kind = "exclusive" } = all.find((contender) => contender.kind === "candidate") ?? all[0] ?? {};
  const holders = await countHolders(inspection.zk, { path, contenders: all });
  if (kind === "lease") {
    const mutex = await listContenders(inspection, semaphoreMutexOf(path)).catch(ignoring(NoAuthError));
    all = [...all.slice(0, holders), ...semaphoreWaiters(all.slice(holders), mutex ?? [])];
  }
  const contenders = await readEach([...all.slice(0, inspection.limit).entries()], async ([index, contender]) => {
    const node = await inspection.read(contender.path);
    return node && { ...summaryOf(node), isHolder: index < holders, isShared: contender.kind === "shared" };
  });
  return { type: TYPES[kind] ?? "lock", total: all.length, holders, contenders };
}

export async function groupView(
  inspection: Inspection,
  path: string,
  { names, total }: ChildrenSample,
): Promise<GroupView> {
  const children = names.map((name) => ({ name }));
  const members = await describeFirst(inspection, path, children, (node) => ({
    summary: summaryOf(node),
    czxid: node.stat?.czxid ?? Number.MAX_SAFE_INTEGER,
  }));
  return { type: "group", total, members: members.sort((a, b) => a.czxid - b.czxid).map(({ summary }) => summary) };
}
