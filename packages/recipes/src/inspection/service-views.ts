import { CodecError, childPath, type ZooKeeper } from "@vivarium/client";
import { instanceCodec, type ServiceInstance } from "../discovery/service-instance.ts";
import { NodeNames } from "../locking/index.ts";
import {
  bytesOfNames,
  type ChildrenSample,
  describeFirst,
  type Inspection,
  type InspectionOptions,
  type NodeSummary,
  type ReadNode,
  readEach,
  readIfExists,
  sampleChildren,
  summaryOf,
} from "./inspection.ts";

type InstanceFields = Pick<ServiceInstance, "address" | "port" | "sslPort" | "enabled" | "serviceType">;

export interface ServiceView {
  readonly type: "service";
  readonly total: number;
  /** `data` is the payload as JSON. `instance` is null for a node that is unreadable, omitted or not an instance. */
  readonly instances: readonly (NodeSummary & { readonly instance: InstanceFields | null })[];
}

/** The most nodes that a search for services visits. */
const MAX_VISITED_NODES = 1000;
/** No larger node is parsed. Parsed JSON can take twenty times the memory of its text. */
export const MAX_INSTANCE_BYTES = 64 << 10;
/** A payload with more values is not encoded again, because `JSON.stringify` is quadratic in the depth of nesting. */
const MAX_PAYLOAD_VALUES = 1000;
/** The longest host name. */
const MAX_ADDRESS_LENGTH = 253;

const codec = instanceCodec({});

/** Decodes an instance. Other JSON can have a name and an id too, so they must match the node's path. */
async function instanceIn({ path, data }: ReadNode): Promise<ServiceInstance | undefined> {
  if (data === undefined) return undefined;
  try {
    const instance = await codec.decode(data, path);
    const slash = path.lastIndexOf("/");
    return path.endsWith(`/${instance.name}`, slash) && path.startsWith(instance.id, slash + 1) ? instance : undefined;
  } catch (error) {
    // The codec trusts the shape of `uriSpec`, and deeply nested JSON overflows the stack.
    if (error instanceof CodecError || error instanceof TypeError || error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Returns the payload as JSON, or undefined if it has too many values. */
function payloadOf({ payload }: ServiceInstance): Buffer | null | undefined {
  if (payload === null) return null;
  let count = 0;
  const text = JSON.stringify(payload, (_, value) => (++count > MAX_PAYLOAD_VALUES ? undefined : value));
  return count > MAX_PAYLOAD_VALUES ? undefined : Buffer.from(text);
}

export async function isInstance(node: ReadNode): Promise<boolean> {
  return (await instanceIn(node)) !== undefined;
}

/** Any client can write any JSON, so each field is checked. */
function fieldsOf({ address, port, sslPort, enabled, serviceType }: ServiceInstance): InstanceFields {
  const portOf = (value: unknown) => (typeof value === "number" ? value : null);
  return {
    address: typeof address === "string" ? address.slice(0, MAX_ADDRESS_LENGTH) : null,
    port: portOf(port),
    sslPort: portOf(sslPort),
    enabled: enabled !== false,
    serviceType: serviceType === "STATIC" || serviceType === "PERMANENT" ? serviceType : "DYNAMIC",
  };
}

export async function serviceView(
  inspection: Inspection,
  path: string,
  { names, total }: ChildrenSample,
): Promise<ServiceView> {
  const children = names.map((name) => ({ name }));
  const instances = await describeFirst(inspection, path, children, async (node) => {
    const withoutData = { ...node, data: undefined };
    const parsable = (node.data?.length ?? 0) > MAX_INSTANCE_BYTES ? withoutData : node;
    const instance = await instanceIn(parsable);
    if (instance === undefined) return { ...summaryOf(parsable), instance: null };
    return { ...summaryOf(withoutData, payloadOf(instance)), instance: fieldsOf(instance) };
  });
  return { type: "service", total, instances: instances.sort((a, b) => (a.createdMs ?? 0) - (b.createdMs ?? 0)) };
}

export interface FoundServices {
  /** Sorted by path. A service without instances is recognized only beside another, or directly below the given path. */
  readonly services: readonly { readonly path: string; readonly instances: number }[];
  /** False if the subtree is too large to search completely, or if the caller may not read a part of it. */
  readonly isComplete: boolean;
}

/** The number of children that are tried as instances, because a service can have other nodes too. */
const SAMPLES = 3;

async function hasInstances(zk: ZooKeeper, path: string, names: readonly string[]): Promise<boolean> {
  for (const name of names.slice(0, SAMPLES)) {
    const node = await readIfExists(zk, childPath(path, name), MAX_INSTANCE_BYTES);
    if (node !== undefined && (await isInstance(node))) return true;
  }
  return false;
}

/** Searches a subtree for services, breadth-first. */
export async function findServices(
  { zk, reserveMemory }: Omit<InspectionOptions, "limit">,
  top: string,
): Promise<FoundServices> {
  const services: { path: string; parent: string; instances: number }[] = [];
  let isComplete = true;
  let visitsLeft = MAX_VISITED_NODES;
  for (let level = [{ path: top, parent: "" }]; level.length > 0; ) {
    const nextLevel: typeof level = [];
    await readEach(level, async ({ path, parent }) => {
      const children = await sampleChildren(zk, path, Math.max(SAMPLES, visitsLeft));
      if (children === null) {
        isComplete &&= (await readIfExists(zk, path, 0)) === undefined;
        return;
      }
      const { names, total, stat } = children;
      const mayBeEmptyService = total === 0 && stat.dataLength === 0 && stat.ephemeralOwner === 0n;
      if (mayBeEmptyService || (await hasInstances(zk, path, names)))
        return void services.push({ path, parent, instances: total });
      // The children of locks and queues are not services.
      if (names.length > 0 && names.every((name) => NodeNames.isForeign(name))) return;
      const visited = names.slice(0, visitsLeft);
      visitsLeft -= visited.length;
      isComplete &&= visited.length === total;
      reserveMemory(bytesOfNames(visited) + 2 * visited.length * path.length);
      for (const name of visited) nextLevel.push({ path: childPath(path, name), parent: path });
    });
    level = nextLevel;
  }
  const bases = new Set(services.filter(({ instances }) => instances > 0).map(({ parent }) => parent));
  if (top !== "/") bases.add(top);
  const found = services.filter(({ parent }) => bases.has(parent)).sort((a, b) => (a.path < b.path ? -1 : 1));
  return { services: found.map(({ path, instances }) => ({ path, instances })), isComplete };
}
