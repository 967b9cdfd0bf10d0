/**
 * Who offers which service, and where.
 *
 *   const discovery = new Discovery<{ zone: string }>(zk, "/services");
 *   const registration = await discovery.register({ name: "api", address: "10.0.0.7", port: 8080, payload: { zone: "eu" } });
 *
 *   const api = await discovery.service("api", { strategy: zoneFirst("eu") }).ready();
 *   await api.run(({ address, port }) => fetch(`http://${address}:${port}/`));
 *
 *   <path>/api/<id>      ephemeral, in Curator's JSON
 */
import { childPath, type StandardSchema, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { persistIfThere } from "@vivarium/client/internal";
import { PersistentNode } from "../groups/persistent-node.ts";
import { type KeptNode, LastingNode } from "./lasting-node.ts";
import { Service, type ServiceOptions } from "./service.ts";
import { type InstanceCodec, instanceCodec, type ServiceInstance } from "./service-instance.ts";

export interface DiscoveryOptions<T> {
  /** Checks the payload of every instance, written or read; those that it refuses are in `problems` of the service. */
  payload?: StandardSchema<unknown, T> | undefined;
  /** The Java class that Curator's clients take the payload for: "com.example.Meta". Default: a map. */
  payloadClass?: string | undefined;
}

/**
 * What one says of oneself; the rest has defaults. `serviceType`: "DYNAMIC" (default) goes with this process, "STATIC" and "PERMANENT" stay
 * until they are closed or deleted, as for a service that cannot register itself.
 */
export type NewInstance<T> = Pick<ServiceInstance<T>, "name"> &
  Partial<ServiceInstance<T>> & { serviceType?: Exclude<ServiceInstance["serviceType"], "DYNAMIC_SEQUENTIAL"> };

/** An instance that is registered as long as this process wants it to be. */
export class Registration<T> implements AsyncDisposable {
  readonly #node: KeptNode;
  readonly #codec: InstanceCodec<T>;
  #instance: ServiceInstance<T>;

  /** @internal See Discovery.register. */
  constructor(node: KeptNode, codec: InstanceCodec<T>, instance: ServiceInstance<T>) {
    this.#node = node;
    this.#codec = codec;
    this.#instance = instance;
  }

  /** What is registered. */
  get instance(): ServiceInstance<T> {
    return this.#instance;
  }

  /** Settles when it cannot be registered any more, see PersistentNode. */
  get ended(): Promise<void> {
    return this.#node.ended;
  }

  /** Says something new of itself, in this session and in all that follow. @throws as PersistentNode.ready */
  async update(changes: Partial<Omit<ServiceInstance<T>, "name" | "id">>, options?: WaitOptions): Promise<void> {
    const next = { ...this.#instance, ...changes };
    const data = this.#codec.encode(next);
    this.#instance = next;
    await this.#node.set(data, options);
  }

  /** Takes it out, and resolves when it is gone for certain. */
  close(): Promise<void> {
    return this.#node.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export class Discovery<T = unknown> {
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #codec: InstanceCodec<T>;

  /** Does nothing yet. `path` is Curator's base path. */
  constructor(zk: ZooKeeper, path: string, options: DiscoveryOptions<T> = {}) {
    this.#zk = zk;
    this.path = path;
    this.#codec = instanceCodec(options);
  }

  /**
   * Offers an instance until the registration is closed, in all sessions of the client (`renewSession: true`).
   * @throws TypeError for a name or id that can be no node; as PersistentNode.ready
   */
  async register(instance: NewInstance<T>, options?: WaitOptions): Promise<Registration<T>> {
    const { clock, random } = this.#zk.ports;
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
      return new Registration(node, this.#codec, full);
    }
    const node = new LastingNode(this.#zk, path);
    await node.set(data, options);
    return new Registration(node, this.#codec, full);
  }

  /** Names of all services that somebody has ever offered, in the order of the alphabet. */
  async names(): Promise<string[]> {
    return (await persistIfThere(() => this.#zk.getChildren(this.path)))?.children.sort() ?? [];
  }

  /** The instances of a service now; to ask often, keep a `service`. */
  async instances(name: string, options?: WaitOptions): Promise<readonly ServiceInstance<T>[]> {
    const service = this.service(name);
    try {
      return (await service.ready(options)).instances;
    } finally {
      void service.close();
    }
  }

  /** Follows a service, once it is started or `ready` is called. */
  service(name: string, options: ServiceOptions<T> = {}): Service<T> {
    return new Service(this.#zk, childPath(this.path, name), this.#codec, options);
  }
}
