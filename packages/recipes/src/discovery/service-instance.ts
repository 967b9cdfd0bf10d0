import { CodecError, type DataCodec, json, type StandardSchema, schema } from "@vivarium/client";

/** An instance of a service, with the fields of Curator's `ServiceInstance`. */
export interface ServiceInstance<T = unknown> {
  /** The name of the service. */
  readonly name: string;
  /** The id of the instance, unique within its service. */
  readonly id: string;
  /** The host name or IP address. */
  readonly address: string | null;
  /** The plaintext port. */
  readonly port: number | null;
  /** The TLS port. */
  readonly sslPort: number | null;
  /**
   * Application-defined metadata, or null if the instance has none. With the `payload` option of the discovery, it has
   * passed that schema. Otherwise its type is not checked.
   */
  readonly payload: T;
  /** The registration time in milliseconds since the Unix epoch, according to the registering process. */
  readonly registrationTimeUTC: number;
  /** "DYNAMIC" and "DYNAMIC_SEQUENTIAL" instances are ephemeral. The others outlive their session. */
  readonly serviceType: "DYNAMIC" | "STATIC" | "PERMANENT" | "DYNAMIC_SEQUENTIAL";
  /** A URL template such as "{scheme}://{address}:{port}/v1"; see {@link serviceUrl}. */
  readonly uriSpec: string | null;
  /** If false, the instance is registered but providers do not select it. */
  readonly enabled: boolean;
}

export type InstanceCodec<T> = DataCodec<ServiceInstance<T>>;

interface UriPart {
  readonly value: string;
  readonly variable: boolean;
}

/** An instance as it is serialized in its node. */
interface SerializedInstance extends Omit<ServiceInstance, "uriSpec"> {
  readonly uriSpec: { readonly parts: readonly UriPart[] } | null;
}

const text = json<Partial<SerializedInstance>>();

/**
 * Returns the codec for the JSON format of curator-x-discovery:
 *
 * ```text
 * {"name":"api","id":"…","address":"10.0.0.7","port":8080,"sslPort":null,"payload":{"@class":"…","zone":"eu"},
 *  "registrationTimeUTC":1700000000000,"serviceType":"DYNAMIC","uriSpec":{"parts":[…]}}
 * ```
 *
 * Jackson tags payloads with their Java class. Objects have an optional "@class" field, while lists and some numbers
 * require a pair such as `["java.lang.Long",5]`. The codec hides these tags and preserves unknown fields.
 *
 * @see Curator's ServiceInstance, JsonInstanceSerializer and UriSpec
 */
export function instanceCodec<T>(options: {
  payload?: StandardSchema<unknown, T> | undefined;
  payloadClass?: string | undefined;
}): InstanceCodec<T> {
  const payloads = options.payload === undefined ? undefined : schema(options.payload);
  return {
    encode: (instance) => {
      const { payload, uriSpec, enabled, ...otherFields } = instance;
      payloads?.encode(payload);
      const spec = uriSpec === null ? null : { parts: partsOf(uriSpec) };
      const serialized = { ...otherFields, payload: withClass(payload, options.payloadClass), uriSpec: spec };
      // Write `enabled` only when false, because Curator before 2.12 rejects instances with that field.
      return JSON.stringify(enabled ? serialized : { ...serialized, enabled });
    },
    decode: async (data, path) => {
      const parsed = await text.decode(data, path);
      if (typeof parsed?.name !== "string" || typeof parsed.id !== "string") {
        throw new CodecError(
          path,
          "not a service instance: the name or id is missing; check that the node uses Curator's JSON format",
        );
      }
      const payload = withoutClass(parsed.payload) as T;
      return {
        ...parsed,
        name: parsed.name,
        id: parsed.id,
        address: parsed.address ?? null,
        port: parsed.port ?? null,
        sslPort: parsed.sslPort ?? null,
        payload: payloads === undefined ? payload : await payloads.decode(asData(payload), path),
        registrationTimeUTC: parsed.registrationTimeUTC ?? 0,
        serviceType: parsed.serviceType ?? "DYNAMIC",
        uriSpec:
          parsed.uriSpec?.parts?.map(({ value, variable }) => (variable ? `{${value}}` : value)).join("") ?? null,
        enabled: parsed.enabled ?? true,
      };
    },
  };
}

const asData = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

function partsOf(uriSpec: string): UriPart[] {
  return uriSpec
    .split(/(\{[^{}]*\})/)
    .filter((part) => part !== "")
    .map((part) =>
      part.startsWith("{") ? { value: part.slice(1, -1).trim(), variable: true } : { value: part, variable: false },
    );
}

const JAVA_CLASS = /^[a-z]\w*(\.[\w$]+)+$/;

function withoutClass(payload: unknown): unknown {
  const [name, value] = Array.isArray(payload) && payload.length === 2 ? payload : [];
  if (typeof name === "string" && JAVA_CLASS.test(name)) return value;
  if (typeof payload !== "object" || payload === null || !("@class" in payload)) return payload ?? null;
  const { "@class": _, ...otherFields } = payload;
  return otherFields;
}

function withClass(payload: unknown, name: string | undefined): unknown {
  if (Array.isArray(payload)) return [name ?? "java.util.ArrayList", payload];
  if (typeof payload !== "object" || payload === null || name === undefined) return payload;
  return { "@class": name, ...payload };
}

/**
 * Builds the URL of an instance from its `uriSpec`, or from its address and port if it has none.
 *
 * Curator's variables are supported: scheme ("https" if `sslPort` is set), name, id, address, port, ssl-port,
 * registration-time-utc and service-type.
 *
 * @param variables Additional template variables, which override the built-in ones.
 * @example
 * const api = await new ServiceDiscovery(zk, "/services").service("api").start();
 * await fetch(serviceUrl(api.pick()));
 */
export function serviceUrl(
  instance: ServiceInstance,
  variables: Readonly<Record<string, string | number>> = {},
): string {
  const { name, id, address, port, sslPort, registrationTimeUTC, serviceType, uriSpec } = instance;
  const values: Record<string, string | number | null> = {
    scheme: sslPort === null ? "http" : "https",
    name,
    id,
    address,
    port,
    "ssl-port": sslPort,
    "registration-time-utc": registrationTimeUTC,
    "service-type": serviceType.toLowerCase(),
    "[": "{",
    "]": "}",
    ...variables,
  };
  const spec = uriSpec ?? (sslPort === null ? "{scheme}://{address}:{port}" : "{scheme}://{address}:{ssl-port}");
  return spec.replace(/\{([^{}]*)\}/g, (_, variable: string) => String(values[variable.trim()] ?? ""));
}
