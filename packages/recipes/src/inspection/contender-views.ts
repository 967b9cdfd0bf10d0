import { childPath } from "@vivarium/client";
import { compareSequence, type Member } from "../locking/index.ts";
import { type ContenderKind, parseContender } from "../locks/contender-kinds.ts";
import { countHolders } from "../locks/holder-count.ts";
import {
  type ChildrenSample,
  describeFirst,
  type Inspection,
  type NodeSummary,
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

export async function contendersView(inspection: Inspection, path: string): Promise<ContendersView> {
  const all: Member<ContenderKind>[] = [];
  await visitChildren(inspection, path, (name) => {
    const contender = parseWaiter(name);
    if (contender === undefined) return;
    inspection.reserveMemory(CONTENDER_BYTES + 2 * (path.length + name.length));
    all.push(contender);
  });
  all.sort(compareSequence);
  const { kind = "exclusive" } = all.find((contender) => contender.kind === "candidate") ?? all[0] ?? {};
  const nodes = all.map((contender) => ({ kind: contender.kind, path: childPath(path, contender.name) }));
  const holders = await countHolders(inspection.zk, { path, contenders: nodes });
  const contenders = await describeFirst(inspection, path, all, (node, contender, index) => ({
    ...summaryOf(node),
    isHolder: index < holders,
    isShared: contender.kind === "shared",
  }));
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
