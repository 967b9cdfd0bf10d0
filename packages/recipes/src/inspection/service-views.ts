import { CodecError, childPath, NoAuthError, type ZooKeeper } from "@vivarium/client";
import { instanceCodec, type ServiceInstance } from "../discovery/service-instance.ts";
import { NodeNames } from "../locking/index.ts";
import {
  type ChildrenSample,
  describeFirst,
  type Inspection,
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
  /** `data` is the payload as JSON. `instance` is null for a node that is unreadable or not an instance. */
  readonly instances: readonly (NodeSummary & { readonly instance: InstanceFields | null })[];
}

/** The most nodes that a search for services visits. */
const MAX_VISITED_NODES = 1000;
/** A search reads no larger node to see whether it is an instance. */
const MAX_SAMPLE_BYTES = 64 << 10;
/** The longest host name. */
const MAX_ADDRESS_LENGTH = 253;

const codec = instanceCodec({});

/** Decodes an instance. Other JSON can have a name and an id too, so they must match the node's path. */
async function instanceIn({
  path,
  data,
}: ReadNode): Promise<{ fields: InstanceFields; payload: Buffer | null } | undefined> {
  try {
    const instance = await codec.decode(data, path);
    if (!path.includes(`/${instance.name}/${instance.id}`)) return undefined;
    const payload = instance.payload === null ? null : Buffer.from(JSON.stringify(instance.payload));
    return { fields: fieldsOf(instance), payload };
  } catch (error) {
    // The codec trusts the shape of `uriSpec`, and deeply nested JSON overflows the stack.
    if (error instanceof CodecError || error instanceof TypeError || error instanceof RangeError) return undefined;
    throw error;
  }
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
    const instance = await instanceIn(node);
    if (instance === undefined) return { ...summaryOf(node), instance: null };
    return { ...summaryOf(node, instance.payload), instance: instance.fields };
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
    const child = childPath(path, name);
    const stat = await zk.exists(child).catch((error) => {
      if (error instanceof NoAuthError) return null;
      throw error;
    });
    if (stat === null || stat.dataLength === 0 || stat.dataLength > MAX_SAMPLE_BYTES) continue;
    const node = await readIfExists(zk, child);
    if (node !== undefined && (await isInstance(node))) return true;
  }
  return false;
}

/** Searches a subtree for services, breadth-first. */
export async function findServices(
  { zk, reserveMemory }: Omit<Inspection, "limit">,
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
        isComplete &&= (await readIfExists(zk, path)) === undefined;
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
      reserveMemory(visited.reduce((bytes, name) => bytes + path.length + name.length, 0));
      for (const name of visited) nextLevel.push({ path: childPath(path, name), parent: path });
    });
    level = nextLevel;
  }
  const bases = new Set(services.filter(({ instances }) => instances > 0).map(({ parent }) => parent));
  if (top !== "/") bases.add(top);
  const found = services.filter(({ parent }) => bases.has(parent)).sort((a, b) => (a.path < b.path ? -1 : 1));
  return { services: found.map(({ path, instances }) => ({ path, instances })), isComplete };
}
