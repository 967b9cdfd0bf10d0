import { childPath } from "@vivarium/client";
import { SEMAPHORE_NODES } from "../locks/semaphore.ts";
import {
  type ContendersView,
  contendersView,
  type GroupView,
  groupView,
  isWaiter,
  leasesAround,
} from "./contender-views.ts";
import { type InspectionOptions, readEach, readIfExists, sampleChildren, startInspection } from "./inspection.ts";
import { type JobView, jobView } from "./job-view.ts";
import { type QueueView, queueAround, queueView, queueWith, SAMPLE_SIZE } from "./queue-view.ts";
import { isInstance, MAX_INSTANCE_BYTES, type ServiceView, serviceView } from "./service-views.ts";

export type RecipeView = ServiceView | ContendersView | GroupView | QueueView | JobView;

/** The number of children whose data shows what their parent is. */
const SAMPLES = 4;

/**
 * Describes a node as the recipe whose layout it has, in any format. Returns null if it has none, or if the caller may
 * not list its children. The nodes are not read atomically.
 */
export async function inspectNode(options: InspectionOptions, path: string): Promise<RecipeView | null> {
  const inspection = startInspection(options);
  const { zk, limit } = inspection;
  const children = await sampleChildren(zk, path, Math.max(limit, SAMPLE_SIZE));
  if (children === null) return null;
  const job = await jobView(zk, path, children.stat);
  if (job !== null) return job;
  const isSemaphoreRoot =
    children.names.includes(SEMAPHORE_NODES.leases) && children.total <= Object.keys(SEMAPHORE_NODES).length;
  const leases = await leasesAround(zk, isSemaphoreRoot ? childPath(path, SEMAPHORE_NODES.leases) : path);
  if (leases !== undefined) return contendersView(inspection, leases);
  const queue = (await queueAround(zk, path)) ?? (await queueWith(zk, path, children));
  const samples = await readEach(children.names.slice(0, SAMPLES), (name) =>
    readIfExists(zk, childPath(path, name), MAX_INSTANCE_BYTES),
  );
  const readable = samples.flatMap(({ stat }) => stat ?? []);
  const areEphemeral = readable.length > 0 && readable.every(({ ephemeralOwner }) => ephemeralOwner !== 0n);
  // Ephemeral nodes with the names of entries are the locks of a queue that is elsewhere.
  if (queue !== null && !(queue.path === path && areEphemeral)) return queueView(inspection, queue);
  for (const node of samples) if (await isInstance(node)) return serviceView(inspection, path, children);
  const mayBeEphemeral = readable.length === 0 || readable.some(({ ephemeralOwner }) => ephemeralOwner !== 0n);
  if (mayBeEphemeral && children.names.some(isWaiter)) return contendersView(inspection, path);
  return areEphemeral ? groupView(inspection, path, children) : null;
}
