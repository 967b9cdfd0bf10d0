import { RequestError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { copyValue, withDeadline } from "@vivarium/client/internal";
import { KeyedMutex } from "../core/keyed-mutex.ts";
import { checkedFields } from "./instance-fields.ts";
import type { InstanceCodec, ServiceInstance } from "./service-instance.ts";
import type { RegistrationNode } from "./static-node.ts";

/** These fields determine the path and the lifetime of the node. */
const FIXED_FIELDS = ["name", "id", "serviceType"] as const;

const asJson = <Fields>(fields: Fields): Fields => JSON.parse(JSON.stringify(fields));

/**
 * A registered service instance, as returned by {@link ServiceDiscovery.register}.
 *
 * @example
 * const registration = await new ServiceDiscovery(zk, "/services").register({ name: "api", port: 8080 });
 * await registration.update({ enabled: false });
 * await registration.close();
 */
export class ServiceRegistration<T> implements AsyncDisposable {
  /**
   * Resolves after `close`. Rejects with the error that ended the registration, such as a `SessionExpiredError` if the
   * session is not renewed. That error is also passed to `onError`.
   */
  readonly ended: Promise<void>;
  readonly #zk: ZooKeeper;
  readonly #node: RegistrationNode;
  readonly #codec: InstanceCodec<T>;
  /** Each update builds on the result of the previous one. */
  readonly #updates = new KeyedMutex();
  #instance: ServiceInstance<T>;
  /** The same fields as JSON values. Updates build on these, because the caller can change the payload of `instance`. */
  #stored: ServiceInstance<T>;

  /** @internal */
  constructor(zk: ZooKeeper, node: RegistrationNode, codec: InstanceCodec<T>, instance: ServiceInstance<T>) {
    this.#zk = zk;
    this.#node = node;
    this.#codec = codec;
    this.#instance = copyValue(instance);
    this.#stored = asJson(instance);
    this.ended = node.ended;
  }

  /** The registered instance, including the completed updates. */
  get instance(): ServiceInstance<T> {
    return this.#instance;
  }

  /**
   * Updates fields of the instance, and resolves when they are written. The changes also apply when it is registered
   * again in a later session. A failed update has no effect, unless its error has `mayHaveHappened`.
   * @throws TypeError if a field is invalid, or if `name`, `id` or `serviceType` would change
   * @throws RecipeError if another client has written the node of a "STATIC" or "PERMANENT" instance
   * @throws The same errors as {@link PersistentNode.set}.
   */
  async update(
    changes: Partial<Omit<ServiceInstance<T>, "name" | "id" | "serviceType">>,
    options: WaitOptions = {},
  ): Promise<void> {
    const fields: Partial<ServiceInstance<T>> = copyValue(checkedFields("update", changes));
    const storedFields = asJson(fields);
    const fixed = FIXED_FIELDS.find((name) => name in fields && fields[name] !== this.#instance[name]);
    if (fixed !== undefined) {
      throw new TypeError(`update: ${fixed} cannot be changed; close the registration and register a new instance`);
    }
    const { path } = this.#node;
    await withDeadline(this.#zk, options, { op: "update", path }, async (deadline) => {
      const release = await this.#updates.acquire(path, deadline);
      const next = { ...this.#stored, ...storedFields };
      const adopt = (): void => {
        this.#stored = next;
        this.#instance = { ...this.#instance, ...fields };
      };
      try {
        await this.#node.write(String(this.#codec.encode(next)), deadline);
        adopt();
      } catch (error) {
        if (error instanceof RequestError && error.mayHaveHappened) adopt();
        throw error;
      } finally {
        release();
      }
    });
  }

  /**
   * Unregisters the instance. Resolves when its node is gone, or during an outage when the session may have expired. The
   * deletion continues in the background after that, and after an abort or a timeout.
   * @throws AbortError, RequestTimeoutError, or NoAuthError if an ACL denies the delete
   */
  close(options: WaitOptions = {}): Promise<void> {
    return this.#node.close(options);
  }

  /** Calls `close`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
