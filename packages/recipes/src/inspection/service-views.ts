import { CodecError, childPath, type ZooKeeper } from "@vivarium/client";
import { instanceCodec, type ServiceInstance } from "../discovery/service-instance.ts";
import {
  type ChildrenSample,
  describeFirst,
  type Inspection,
  type NodeSummary,
  type ReadNode,
  readIfExists,
  summaryOf,
} from "./inspection.ts";

type InstanceFields = Pick<ServiceInstance, "address" | "port" | "sslPort" | "enabled" | "serviceType">;

export interface ServiceView {
  readonly type: "service";
  readonly total: number;
  /** `data` is the payload as JSON. `instance` is null for a node that is unreadable, omitted or not an instance. */
  readonly instances: readonly (NodeSummary & { readonly instance: InstanceFields | null })[];
}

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

/** The number of children that are tried as instances, because a service can have other nodes too. */
const SAMPLES = 3;

export async function hasInstances(zk: ZooKeeper, path: string, names: readonly string[]): Promise<boolean> {
  for (const name of names.slice(0, SAMPLES)) {
    const node = await readIfExists(zk, childPath(path, name), MAX_INSTANCE_BYTES);
    if (node !== undefined && (await isInstance(node))) return true;
  }
  return false;
}
