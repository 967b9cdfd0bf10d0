import { childPath, type StandardSchema, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { retryIgnoringNoNode } from "@vivarium/client/internal";
import { PersistentNode } from "../groups/persistent-node.ts";
import { type InstanceCodec, instanceCodec, type ServiceInstance } from "./service-instance.ts";
import { ServiceProvider, type ServiceProviderOptions } from "./service-provider.ts";
import { type RegistrationNode, StaticNode } from "./static-node.ts";

/** Options for {@link ServiceDiscovery}. */
export interface ServiceDiscoveryOptions<T> {
  /** Validates payloads on write and read. Instances with an invalid payload appear in the provider's `problems`. */
  payload?: StandardSchema<unknown, T> | undefined;
  /** The Java class into which Curator clients deserialize the payload, such as "com.example.Meta". Default: a map. */
  payloadClass?: string | undefined;
}

/**
 * The fields of an instance to register. Only `name` is required.
 *
 * A "DYNAMIC" instance (the default `serviceType`) is ephemeral. "STATIC" and "PERMANENT" instances remain until they
 * are closed or deleted, which suits services that cannot register themselves.
 */
export type ServiceInstanceInit<T> = Pick<ServiceInstance<T>, "name"> &
  Partial<ServiceInstance<T>> & { serviceType?: Exclude<ServiceInstance["serviceType"], "DYNAMIC_SEQUENTIAL"> };

/**
 * A registered service instance, as returned by {@link ServiceDiscovery.register}.
 *
 * @example
 * const registration = await new ServiceDiscovery(zk, "/services").register({ name: "api", port: 8080 });
 * await registration.update({ enabled: false });
 * await registration.close();
 */
export class ServiceRegistration<T> implements AsyncDisposable {
  readonly #node: RegistrationNode;
  readonly #codec: InstanceCodec<T>;
  #instance: ServiceInstance<T>;

  /** @internal */
  constructor(node: RegistrationNode, codec: InstanceCodec<T>, instance: ServiceInstance<T>) {
    this.#node = node;
    this.#codec = codec;
    this.#instance = instance;
  }

  /** The registered instance. */
  get instance(): ServiceInstance<T> {
    return this.#instance;
  }

  /** Settles when the registration is no longer maintained; see {@link PersistentNode.ended}. */
  get ended(): Promise<void> {
    return this.#node.ended;
  }

  /**
   * Updates fields of the instance. The changes also apply when it is registered again in a later session.
   * @throws The same errors as {@link PersistentNode.ready}.
   */
  async update(changes: Partial<Omit<ServiceInstance<T>, "name" | "id">>, options?: WaitOptions): Promise<void> {
    const next = { ...this.#instance, ...changes };
    const data = this.#codec.encode(next);
    this.#instance = next;
    await this.#node.set(data, options);
  }

  /** Unregisters the instance and resolves once its node is gone. */
  close(): Promise<void> {
    return this.#node.close();
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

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

  /** Sends no request. `path` corresponds to Curator's base path. */
  constructor(zk: ZooKeeper, path: string, options: ServiceDiscoveryOptions<T> = {}) {
    this.#zk = zk;
    this.path = path;
    this.#codec = instanceCodec(options);
  }

  /**
   * Registers an instance until the registration is closed. With `renewSession: true`, it is registered again in each
   * new session.
   * @throws TypeError if the name or id is not a valid node name
   * @throws The same errors as {@link PersistentNode.ready}.
   */
  async register(instance: ServiceInstanceInit<T>, options?: WaitOptions): Promise<ServiceRegistration<T>> {
    const { clock, random } = this.#zk.environment;
    const full: ServiceInstance<T> = {
      id: Buffer.from(random.bytes(16)).toString("hex"),
      address: null,
      port: null,
      sslPort: null,
      payload: null,
      registrationTimeUTC: clock.wallMs(),
      serviceType: "DYNAMIC",
      uriSpec: null,
      enabled: true,
      ...instance,
    };
    const path = childPath(childPath(this.path, full.name), full.id);
    const data = this.#codec.encode(full);
    if (full.serviceType === "DYNAMIC") {
      const node = await new PersistentNode(this.#zk, path, data).readyOrClosed(options);
      return new ServiceRegistration(node, this.#codec, full);
    }
    const node = new StaticNode(this.#zk, path);
    await node.set(data, options);
    return new ServiceRegistration(node, this.#codec, full);
  }

  /** Returns the sorted names of the services under the base path. */
  async names(): Promise<string[]> {
    return (await retryIgnoringNoNode(() => this.#zk.getChildren(this.path)))?.children.sort() ?? [];
  }

  /** Returns the enabled instances of a service. For repeated lookups, use {@link ServiceDiscovery.service}. */
  async instances(name: string, options?: WaitOptions): Promise<readonly ServiceInstance<T>[]> {
    const service = this.service(name);
    try {
      return (await service.start(options)).instances;
    } finally {
      void service.close();
    }
  }

  /** Returns a provider that caches the instances of a service. Call its `start` method before use. */
  service(name: string, options: ServiceProviderOptions<T> = {}): ServiceProvider<T> {
    return new ServiceProvider(this.#zk, childPath(this.path, name), this.#codec, options);
  }
}
