import { type ACL, childPath, type StandardSchema, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { bindToCaller, copyOptions, withDeadline } from "@vivarium/client/internal";
import { checkRecipeArguments, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { cleanUpInBackground } from "../core/clean-up.ts";
import { withBoundDecode } from "../core/codec.ts";
import { nullIfMissing } from "../core/errors.ts";
import { isMarker } from "../core/markers.ts";
import { checkChroot } from "../core/parents.ts";
import { checkNodeOptions } from "../groups/node-options.ts";
import { PersistentNode } from "../groups/persistent-node.ts";
import { checkedFields } from "./instance-fields.ts";
import { type InstanceCodec, instanceCodec, type ServiceInstance } from "./service-instance.ts";
import { ServiceProvider, type ServiceProviderOptions } from "./service-provider.ts";
import { ServiceRegistration } from "./service-registration.ts";
import { StaticNode } from "./static-node.ts";

const RECIPE = "ServiceDiscovery";

/** Options for {@link ServiceDiscovery}. */
export interface ServiceDiscoveryOptions<T> extends BackgroundOptions {
  /**
   * Validates payloads on write and read. Instances with an invalid payload appear in the provider's `problems`. A missing
   * payload is validated as null, so it is invalid unless the schema is nullable.
   */
  payload?: StandardSchema<unknown, T> | undefined;
  /** The Java class into which Curator clients deserialize the payload, such as "com.example.Meta". Default: a map. */
  payloadClass?: string | undefined;
  /**
   * The ACL of the nodes that this client creates at and below the base path. It must allow all registering clients to
   * create, read, write and delete, and all discovering clients to read. Default: the client's `defaultACL`.
   */
  acl?: ACL[] | undefined;
}

/**
 * The fields of an instance to register. `name` is required, and so is `payload` unless its type includes null.
 *
 * A "DYNAMIC" instance (the default `serviceType`) is ephemeral. "STATIC" and "PERMANENT" instances remain until they
 * are closed or deleted, which suits services that cannot register themselves.
 */
export type ServiceInstanceInit<T> = Pick<ServiceInstance<T>, "name"> &
  Partial<ServiceInstance<T>> & {
    serviceType?: Exclude<ServiceInstance["serviceType"], "DYNAMIC_SEQUENTIAL">;
  } & (null extends T ? unknown : Pick<ServiceInstance<T>, "payload">);

/**
 * Registers and discovers service instances. Each instance is a node at `<path>/<service name>/<instance id>`.
 *
 * Compatible with Curator's `ServiceDiscovery` (curator-x-discovery) on the same base path.
 *
 * @example
 * const discovery = new ServiceDiscovery<{ zone: string }>(zk, "/services");
 * await discovery.register({ name: "api", address: "10.0.0.7", port: 8080, payload: { zone: "eu" } });
 *
 * const api = await discovery.service("api", { strategy: zoneFirst("eu") }).start();
 * await api.run(({ address, port }) => fetch(`http://${address}:${port}/`));
 */
export class ServiceDiscovery<T = unknown> {
  /** The base path under which services are registered. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #codec: InstanceCodec<T>;
  readonly #options: ServiceDiscoveryOptions<T>;

  /**
   * Sends no request. `path` corresponds to Curator's base path.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: ServiceDiscoveryOptions<T> = {}) {
    checkRecipeArguments(RECIPE, zk, path);
    checkNodeOptions(RECIPE, options, { payload: true, payloadClass: true });
    const { payload, payloadClass } = options;
    if (payload !== undefined && typeof payload?.["~standard"]?.validate !== "function") {
      const expected = "a Standard Schema, such as a Zod schema; pass the payload itself to register";
      throw new TypeError(`${RECIPE}: payload is ${describeValue(payload)}; expected ${expected}`);
    }
    if (payloadClass !== undefined && typeof payloadClass !== "string") {
      const expected = 'a class name, as in { payloadClass: "com.example.Meta" }';
      throw new TypeError(`${RECIPE}: payloadClass is ${describeValue(payloadClass)}; expected ${expected}`);
    }
    this.#zk = zk;
    this.path = path;
    this.#codec = withBoundDecode(instanceCodec(options));
    this.#options = { ...copyOptions(options), onError: bindToCaller(options.onError) };
  }

  /**
   * Registers an instance until the registration is closed, and resolves when its node exists. A "DYNAMIC" instance is
   * registered again in each renewed session, and waits while another client has registered the same id.
   * @throws TypeError if a field is invalid, or the name or id is not a valid node name
   * @throws The same errors as {@link PersistentNode.start}.
   */
  async register(instance: ServiceInstanceInit<T>, options: WaitOptions = {}): Promise<ServiceRegistration<T>> {
    const zk = this.#zk;
    const { clock, random } = zk.environment;
    const fields = checkedFields<Pick<ServiceInstance<T>, "name">>("register", instance);
    const full: ServiceInstance<T> = {
      id: Buffer.from(random.bytes(16)).toString("hex"),
      address: null,
      port: null,
      sslPort: null,
      payload: null as T,
      registrationTimeUTC: clock.wallMs(),
      serviceType: "DYNAMIC",
      uriSpec: null,
      enabled: true,
      ...fields,
    };
    const path = childPath(this.#servicePath("register", full.name), full.id);
    const data = String(this.#codec.encode(full));
    const { acl, onError } = this.#options;
    const NodeClass = full.serviceType === "DYNAMIC" ? PersistentNode : StaticNode;
    const owner = { recipe: "ServiceRegistration", root: this.path, replacesAbandoned: true };
    const node = new NodeClass(zk, path, data, { acl, onError }, owner);
    const registration = new ServiceRegistration(zk, node, this.#codec, full);
    await node.start(options);
    return registration;
  }

  /**
   * Returns the sorted names of the services under the base path.
   * @throws AbortError, RequestTimeoutError, NoAuthError, MissingChrootError
   */
  names(options: WaitOptions = {}): Promise<string[]> {
    const zk = this.#zk;
    return withDeadline(zk, options, { op: "names", path: this.path }, (deadline) =>
      deadline.retry(async (limits) => {
        const result = await zk.getChildren(this.path, limits).catch(nullIfMissing);
        if (result === null) await checkChroot(zk);
        return result?.children.filter((name) => !isMarker(name)).sort() ?? [];
      }),
    );
  }

  /**
   * Returns the enabled instances of a service. For repeated lookups, use {@link ServiceDiscovery.service}.
   * @throws AbortError, RequestTimeoutError, MissingChrootError
   */
  async instances(name: string, options: WaitOptions = {}): Promise<readonly ServiceInstance<T>[]> {
    const service = this.service(name);
    try {
      return (await service.start(options)).instances;
    } finally {
      const source = { zk: this.#zk, recipe: RECIPE, path: service.path, onError: this.#options.onError };
      cleanUpInBackground(source, service.close());
    }
  }

  /**
   * Returns a provider that caches the instances of a service. Call its `start` method before `pick`.
   * @throws TypeError if an argument is invalid
   */
  service(name: string, options: ServiceProviderOptions<T> = {}): ServiceProvider<T> {
    const cacheOptions = { codec: this.#codec, onError: this.#options.onError };
    return new ServiceProvider(this.#zk, this.#servicePath("service", name), cacheOptions, options);
  }

  #servicePath(op: string, name: unknown): string {
    if (typeof name === "string") return childPath(this.path, name);
    throw new TypeError(`${op}: the name of the service is ${describeValue(name)}; expected a string, such as "api"`);
  }
}
