/** A bounded search of a subtree for the services, queues, elections, held locks, groups and jobs of applications. */
import { childPath, NoAuthError, NoNodeError } from "@vivarium/client";
import { parentOf } from "@vivarium/client/internal";
import { mapKeyOf } from "../core/hash.ts";
import { PARTY } from "../groups/group.ts";
import { NodeNames } from "../locking/index.ts";
import type { LockReport } from "../locks/inspect-locks.ts";
import { isOwnershipName } from "../queues/claim.ts";
import { parseAnyEntry } from "../queues/entry-names.ts";
import { queueNodesOf } from "../queues/queue-options.ts";
import { type ContendersView, contendersView, isWaiter, leasesAround } from "./contender-views.ts";
import { FairSteps } from "./fair-steps.ts";
import {
  bytesOfNames,
  type ChildrenSample,
  type Inspection,
  type InspectionOptions,
  type QueueLayout,
  readEach,
  readIfExists,
  sampleChildren,
  startInspection,
} from "./inspection.ts";
import { jobView } from "./job-view.ts";
import { inspectFoundLocks } from "./lock-report.ts";
import { measureStall } from "./queue-stall.ts";
import { countQueue, type QueueCounts, queueWith } from "./queue-view.ts";
import { hasInstances } from "./service-views.ts";

export interface FoundContenders {
  readonly path: string;
  readonly type: ContendersView["type"];
  readonly holders: number;
  readonly waiting: number;
  /** The start of the data of the leader or first holder. Null if it is unknown or binary. */
  readonly holder: string | null;
}

interface FoundQueue extends QueueCounts {
  /** See {@link measureStall}. */
  stalledMs: number | null;
}

interface FoundGroup {
  readonly path: string;
  readonly members: number;
  /** The start of the names of a few members, sorted. */
  readonly names: string[];
}

/** Each list is sorted by path. */
export interface FoundRecipes {
  /** A service without instances is recognized only beside another, and only if it has had children. */
  readonly services: { readonly path: string; readonly instances: number }[];
  readonly queues: FoundQueue[];
  readonly elections: FoundContenders[];
  /** The locks and semaphores that are held. */
  readonly locks: FoundContenders[];
  /** The deadlocks among `locks`, if they were asked for. */
  readonly deadlocks: LockReport["deadlocks"];
  /** The nodes that are no other recipe, and whose children are all ephemeral. */
  readonly groups: FoundGroup[];
  readonly jobs: { readonly path: string; readonly lastRunMs: number }[];
  /** False if the subtree is too large to search completely, or if the caller may not read a part of it. */
  readonly isComplete: boolean;
}

/** A step visits a node, or lists up to `NAMES_PER_STEP` names. It takes a few requests. */
const MAX_STEPS = 1000;
const NAMES_PER_STEP = 256;
/** The estimated memory of that many ordinary names. */
const BYTES_PER_STEP = 48 << 10;
/** The number of children that a step examines to recognize a group. */
const MEMBERS_PER_STEP = 4;
const MAX_MEMBER_NAMES = 5;
const MAX_MEMBER_NAME_LENGTH = 64;
const CONCURRENT_STEPS = 8;
/** The number of children in the first listing of a folder. Each further listing has eight times as many. */
const FIRST_LISTING = 32;
/** A node with a longer path is not visited. That also limits the depth. */
const MAX_PATH_LENGTH = 1024;
/** Of a lock with more nodes, the order is not determined. */
const MAX_SORTED_CONTENDERS = 2000;
/** The most holders and waiters that are read to find deadlocks. */
const MAX_DEADLOCK_CONTENDERS = 2000;
/** The number of children that stand for all, if the server cannot count descendants cheaply. */
const SAMPLED_LEAVES = 4;
/** The most memory for names that a search holds at a time. A step that needs more is given up. */
const MAX_MEMORY_BYTES = 16 << 20;
const SERVER_NODES = "/zookeeper";

class MemoryLimitError extends Error {}

type Step = () => Promise<void>;

interface Folder {
  readonly path: string;
  readonly steps: FairSteps<Step>;
  /** The children for which steps have been added. */
  readonly seen: Set<string>;
}

interface SearchOptions extends Omit<InspectionOptions, "limit"> {
  readonly findsDeadlocks?: boolean;
}

/** @param top the root of the subtree */
export function findRecipes({ findsDeadlocks = false, ...options }: SearchOptions, top: string): Promise<FoundRecipes> {
  return new Search(startInspection({ ...options, limit: 1 }), top).run(findsDeadlocks);
}

class Search {
  readonly #inspection: Inspection;
  readonly #top: string;
  readonly #services: FoundRecipes["services"] = [];
  readonly #queues: FoundQueue[] = [];
  readonly #groups: FoundGroup[] = [];
  readonly #jobs: FoundRecipes["jobs"] = [];
  readonly #contenders = new Map<string, FoundContenders>();
  #deadlocks: FoundRecipes["deadlocks"] = [];
  #stepsLeft = MAX_STEPS;
  #hasSkipped = false;
  #usedBytes = 0;
  /** The peak of `#usedBytes`, because a reservation lasts until the search ends. */
  #reservedBytes = 0;

  constructor(inspection: Inspection, top: string) {
    this.#inspection = inspection;
    this.#top = top;
  }

  async run(findsDeadlocks: boolean): Promise<FoundRecipes> {
    const steps = new FairSteps<Step>();
    steps.add(() => this.#visit(this.#top, steps));
    while (!steps.isEmpty && this.#stepsLeft > 0) {
      const batch = Array.from({ length: CONCURRENT_STEPS }, () => steps.take() ?? []).flat();
      this.#stepsLeft -= batch.length;
      await Promise.all(batch.map((step) => this.#take(step)));
    }
    const bases = new Set(this.#services.flatMap(({ path, instances }) => (instances > 0 ? parentOf(path) : [])));
    const queueNodes = new Set(this.#queues.flatMap(({ path }) => Object.values(queueNodesOf(path, false))));
    const services = this.#services.filter(
      ({ path, instances }) => instances > 0 || (bases.has(parentOf(path)) && !queueNodes.has(path)),
    );
    const contenders = byPath([...this.#contenders.values()]);
    const locks = contenders.filter(({ type }) => type !== "election");
    if (findsDeadlocks) await this.#take(() => this.#findDeadlocks(locks));
    return {
      services: byPath(services),
      queues: byPath(this.#queues),
      elections: contenders.filter(({ type }) => type === "election"),
      locks,
      deadlocks: this.#deadlocks,
      groups: byPath(this.#groups),
      jobs: byPath(this.#jobs),
      isComplete: steps.isEmpty && !this.#hasSkipped,
    };
  }

  /** Only a lock with waiters can be in a cycle. The short queues come first, so that a long one does not crowd them out. */
  async #findDeadlocks(locks: readonly FoundContenders[]): Promise<void> {
    const paths: string[] = [];
    let count = 0;
    for (const { path, holders, waiting } of locks.toSorted((a, b) => a.waiting - b.waiting)) {
      if (waiting === 0) continue;
      count += holders + waiting;
      if (count <= MAX_DEADLOCK_CONTENDERS) paths.push(path);
      else this.#hasSkipped = true;
    }
    const { deadlocks, isComplete } = await inspectFoundLocks(this.#inspection.zk, paths, {
      onContender: ({ path, holder }) => this.#useMemory(2 * bytesOfNames([path, holder])),
    });
    this.#deadlocks = deadlocks;
    this.#hasSkipped ||= !isComplete;
  }

  async #take(step: Step): Promise<void> {
    try {
      await step();
    } catch (error) {
      if (!(error instanceof MemoryLimitError)) throw error;
      this.#hasSkipped = true;
    }
  }

  #useMemory(bytes: number): void {
    if (this.#usedBytes + bytes > MAX_MEMORY_BYTES) throw new MemoryLimitError();
    this.#usedBytes += bytes;
    if (this.#usedBytes <= this.#reservedBytes) return;
    this.#inspection.reserveMemory(this.#usedBytes - this.#reservedBytes);
    this.#reservedBytes = this.#usedBytes;
  }

  async #visit(path: string, parentSteps: FairSteps<Step>): Promise<void> {
    const children = await this.#list(path, FIRST_LISTING);
    if (children === null || (path !== "/" && (await this.#recognize(path, children)))) return;
    if (await this.#hasOnlySequentialLeaves(path, children.names)) return;
    this.#addChildren({ path, steps: new FairSteps(parentSteps), seen: new Set() }, children);
  }

  async #list(path: string, count: number): Promise<ChildrenSample | null> {
    const { zk } = this.#inspection;
    const children = await sampleChildren(zk, path, count);
    if (children === null && (await readIfExists(zk, path, 0)) !== undefined) this.#hasSkipped = true;
    return children;
  }

  /** Records the node if it is a recipe. Returns whether the nodes below it belong to that recipe. */
  async #recognize(path: string, children: ChildrenSample): Promise<boolean> {
    const { zk } = this.#inspection;
    const { names, total, stat } = children;
    const job = await jobView(zk, path, stat);
    if (job !== null) this.#jobs.push({ path, lastRunMs: job.lastRunMs });
    const queue = await queueWith(zk, path, children);
    const waiter = names.find(isWaiter);
    if (queue !== null && (queue.isNested || !(await this.#hasQueueLocks(path, names)))) {
      await this.#addQueue(queue, children);
    } else if (waiter !== undefined && (await this.#isEphemeral(path, waiter)) !== false) {
      await this.#addContenders(path, total);
    } else if (total === 0 ? stat.dataLength === 0 && stat.cversion !== 0 : await hasInstances(zk, path, names)) {
      this.#services.push({ path, instances: total });
    } else if (await this.#isGroup(path, children)) {
      await this.#addGroup(path, children);
    } else {
      return false;
    }
    return true;
  }

  async #addQueue(layout: QueueLayout, children: ChildrenSample): Promise<void> {
    this.#stepsLeft -= layout.isSharded ? children.names.length : 0;
    const queue: FoundQueue = { ...(await countQueue(this.#inspection.zk, layout, children)), stalledMs: null };
    this.#queues.push(queue);
    if (queue.items === 0 || (queue.running ?? 0) > 0) return;
    const { result, bytes } = await this.#withTemporaryMemory((inspection) => measureStall(inspection, layout));
    this.#stepsLeft -= Math.floor(bytes / BYTES_PER_STEP);
    queue.stalledMs = result;
  }

  async #isGroup(path: string, { names, total }: ChildrenSample): Promise<boolean> {
    if (names.some((name) => parseAnyEntry(name) !== undefined || isOwnershipName(name))) return false;
    // One request rules out most folders.
    if ((await this.#isEphemeral(path, names[0])) !== true) return false;
    this.#stepsLeft -= Math.floor(names.length / MEMBERS_PER_STEP);
    const others = await readEach(names.slice(1), (name) =>
      readIfExists(this.#inspection.zk, childPath(path, name), 0),
    );
    // A child that the caller may not read could be a folder.
    if (others.some(({ stat }) => !stat?.ephemeralOwner)) return false;
    return names.length === total || (await this.#countBelow(path))?.hasOnlyLeaves !== false;
  }

  async #addGroup(path: string, children: ChildrenSample): Promise<void> {
    const names = await readEach(children.names.toSorted().slice(0, MAX_MEMBER_NAMES), async (name) => {
      if (!name.includes(PARTY)) return name;
      return (await readIfExists(this.#inspection.zk, childPath(path, name), MAX_PATH_LENGTH))?.data?.toString();
    });
    // A slice keeps its whole string in memory.
    this.#useMemory(bytesOfNames(names));
    const shortNames = names.map((name) => name.slice(0, MAX_MEMBER_NAME_LENGTH));
    this.#groups.push({ path, members: children.total, names: shortNames.sort() });
  }

  /** Whether children with the names of entries are the locks of a queue that is elsewhere. */
  async #hasQueueLocks(path: string, names: readonly string[]): Promise<boolean> {
    if (names.some(isOwnershipName)) return true;
    // The child is often gone already if the queue is busy.
    return (await this.#isEphemeral(path, names[0])) ?? path.endsWith(queueNodesOf("", false).locks);
  }

  /** Returns undefined if there is no such child, or if the caller may not read it. */
  async #isEphemeral(parent: string, name: string | undefined): Promise<boolean | undefined> {
    const node = name === undefined ? undefined : await readIfExists(this.#inspection.zk, childPath(parent, name), 0);
    return node?.stat == null ? undefined : node.stat.ephemeralOwner !== 0n;
  }

  async #addContenders(parent: string, count: number): Promise<void> {
    const leases = await leasesAround(this.#inspection.zk, parent);
    const path = leases ?? parent;
    if (count > MAX_SORTED_CONTENDERS && leases === undefined) {
      this.#contenders.set(mapKeyOf(path), { path, type: "lock", holders: 1, waiting: count - 1, holder: null });
      return;
    }
    this.#stepsLeft -= Math.floor(count / NAMES_PER_STEP);
    const { result } = await this.#withTemporaryMemory((inspection) => contendersView(inspection, path));
    const { type, total, holders, contenders } = result;
    const holder = contenders[0]?.data?.text ?? null;
    if (total > 0) this.#contenders.set(mapKeyOf(path), { path, type, holders, waiting: total - holders, holder });
  }

  /** Runs a read that does not keep the names that it lists, so that the next one can reuse their memory. */
  async #withTemporaryMemory<T>(read: (inspection: Inspection) => Promise<T>): Promise<{ result: T; bytes: number }> {
    let viewBytes = 0;
    const reserveMemory = (bytes: number) => {
      this.#useMemory(bytes);
      viewBytes += bytes;
    };
    try {
      const result = await read({ ...this.#inspection, reserveMemory });
      return { result, bytes: viewBytes };
    } finally {
      this.#usedBytes -= viewBytes;
    }
  }

  #addChildren(folder: Folder, { names, total }: ChildrenSample): void {
    const { path, steps, seen } = folder;
    const earlierCount = seen.size;
    for (const name of names) {
      const child = childPath(path, name);
      if (child.length > MAX_PATH_LENGTH) this.#hasSkipped = true;
      else if (!seen.has(name)) {
        this.#useMemory(bytesOfNames([name, child]));
        seen.add(name);
        if (child !== SERVER_NODES) steps.add(() => this.#visit(child, steps));
      }
    }
    if (names.length >= total) return;
    if (seen.size > earlierCount) steps.add(() => this.#listMore(folder));
    else this.#hasSkipped = true;
  }

  async #listMore(folder: Folder): Promise<void> {
    if (await this.#hasOnlyData(folder.path)) return;
    const children = await this.#list(folder.path, Math.min(8 * folder.seen.size, MAX_STEPS));
    if (children !== null) this.#addChildren(folder, children);
  }

  /** Such children belong to some recipe. Their names do not suffice, because the id of an account can look the same. */
  async #hasOnlySequentialLeaves(path: string, names: readonly string[]): Promise<boolean> {
    if (names.length === 0) return true;
    if (!names.every((name) => NodeNames.isForeign(name))) return false;
    const counts = await this.#countBelow(path);
    if (counts !== undefined) return counts.hasOnlyLeaves;
    const { zk } = this.#inspection;
    const samples = await readEach(names.slice(0, SAMPLED_LEAVES), (name) =>
      readIfExists(zk, childPath(path, name), 0),
    );
    return samples.every(({ stat }) => !stat?.numChildren);
  }

  /** Whether a folder has many children that are all leaves. Only a job, an empty service or an empty queue is a leaf. */
  async #hasOnlyData(path: string): Promise<boolean> {
    const isInFolder = (found: { readonly path: string }) => parentOf(found.path) === path;
    if (path === this.#top || this.#queues.some(isInFolder) || this.#jobs.some(isInFolder)) return false;
    const counts = await this.#countBelow(path);
    return counts?.hasOnlyLeaves === true && counts.descendants > NAMES_PER_STEP;
  }

  /** Returns undefined if the descendants cannot be counted cheaply, or if the node has become missing or unreadable. */
  async #countBelow(path: string): Promise<{ descendants: number; hasOnlyLeaves: boolean } | undefined> {
    const { zk } = this.#inspection;
    // Apache ZooKeeper scans its whole tree to count the descendants of a node.
    if ((await zk.features()).length === 0) return undefined;
    try {
      const [stat, descendants] = await Promise.all([zk.exists(path), zk.getAllChildrenNumber(path)]);
      return { descendants, hasOnlyLeaves: descendants === stat?.numChildren };
    } catch (error) {
      if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined;
      throw error;
    }
  }
}

function byPath<Item extends { readonly path: string }>(items: Item[]): Item[] {
  return items.sort((a, b) => (a.path < b.path ? -1 : 1));
}
