import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { checkOptions, type OptionNames, registerErrors } from "@vivarium/client/internal";
import { type CacheSelection, ChildrenCache } from "../caches/index.ts";
import { isCancellation } from "../core/abort.ts";
import { checkFunction, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { RecipeError } from "../core/errors.ts";
import type { InstanceCodec, ServiceInstance } from "./service-instance.ts";
import { type ProviderStrategy, roundRobin } from "./strategies.ts";

/** Options for {@link ServiceDiscovery.service}. Background errors go to the `onError` of the `ServiceDiscovery`. */
export interface ServiceProviderOptions<T> {
  /**
   * Selects an instance: `roundRobin()` (the default), `randomInstance()`, `sticky()`, `zoneFirst(zone)`, or a custom
   * function.
   */
  strategy?: ProviderStrategy<T> | undefined;
  /** The number of errors after which an instance is excluded, 1 or more. Default 2, as in Curator. */
  maxErrors?: number | undefined;
  /** How long an instance is excluded, in milliseconds from the first of those errors. Default 30,000. */
  exclusionMs?: number | undefined;
}

const PROVIDER_OPTIONS: OptionNames<ServiceProviderOptions<unknown>> = {
  strategy: true,
  maxErrors: true,
  exclusionMs: true,
};

function checkMinimum(name: string, value: unknown, minimum: number): void {
  if (typeof value === "number" && value >= minimum) return;
  throw new TypeError(`service: ${name} is ${describeValue(value)}; expected a number of ${minimum} or more`);
}

/**
 * The service has no enabled instance, or its instances have not been loaded yet.
 *
 * @example
 * try {
 *   (await new ServiceDiscovery(zk, "/services").service("api").start()).pick();
 * } catch (error) {
 *   if (!(error instanceof NoInstanceError)) throw error;
 *   console.warn("the service is unavailable");
 * }
 */
export class NoInstanceError extends RecipeError {
  /** Creates the error for the service at `path`. `isReady` is whether its instances have been loaded. */
  constructor(path: string, isReady: boolean) {
    const reason = isReady
      ? "no instance is registered and enabled there"
      : "its instances are not known yet: await start() first";
    super(path, `${path}: ${reason}`);
  }
}

registerErrors({ NoInstanceError });

interface Failures {
  count: number;
  readonly sinceMs: number;
}

/**
 * Caches the instances of one service and load-balances among them, like Curator's `ServiceProvider`.
 *
 * The strategy selects among the enabled instances that have not failed recently. If all have failed, it selects among
 * all enabled instances.
 *
 * @example
 * const api = await new ServiceDiscovery(zk, "/services").service("api").start();
 * const response = await api.run((instance) => fetch(serviceUrl(instance)));
 * console.log(response.status);
 */
export class ServiceProvider<T> extends ChildrenCache<ServiceInstance<T>> {
  readonly #zk: ZooKeeper;
  readonly #strategy: ProviderStrategy<T>;
  readonly #maxErrors: number;
  readonly #exclusionMs: number;
  /**
   * The recent errors of each instance. The key is the object's identity, so an instance that is updated or registered
   * again starts without errors.
   */
  readonly #failures = new WeakMap<ServiceInstance<T>, Failures>();
  /** The enabled instances, computed once per change rather than on every `pick`. */
  readonly #enabled: CacheSelection<readonly ServiceInstance<T>[]> = this.select(({ entries }) =>
    [...entries.values()].filter(({ enabled }) => enabled),
  );

  /** @internal */
  constructor(
    zk: ZooKeeper,
    path: string,
    cacheOptions: BackgroundOptions & { codec: InstanceCodec<T> },
    options: ServiceProviderOptions<T>,
  ) {
    checkOptions("service", options, PROVIDER_OPTIONS);
    const { strategy = roundRobin(), maxErrors = 2, exclusionMs = 30_000 } = options;
    checkFunction("service: strategy", strategy);
    checkMinimum("maxErrors", maxErrors, 1);
    checkMinimum("exclusionMs", exclusionMs, 0);
    super(zk, path, cacheOptions);
    this.#zk = zk;
    this.#strategy = strategy;
    this.#maxErrors = maxErrors;
    this.#exclusionMs = exclusionMs;
  }

  /** The enabled instances, sorted by id. */
  get instances(): readonly ServiceInstance<T>[] {
    return this.#enabled.getSnapshot();
  }

  /**
   * Selects an instance with the configured strategy.
   * @throws NoInstanceError
   */
  pick(): ServiceInstance<T> {
    const { instances } = this;
    if (instances.length === 0) throw new NoInstanceError(this.path, this.zxid > 0);
    const healthy = instances.filter((instance) => !this.#isExcluded(instance));
    return this.#strategy(healthy.length === 0 ? instances : healthy, (below) =>
      this.#zk.environment.random.int(below),
    );
  }

  /**
   * Calls `work` with a selected instance and returns its result. If it throws, an error is recorded for that instance.
   * It starts the provider if necessary. `signal` and `timeoutMs` limit the wait for that, not `work`.
   * @param work Its `stop` is aborted when `signal` is. An error that this causes is not recorded for the instance.
   * @throws NoInstanceError, the errors of `start`, or the error of `work`
   */
  async run<Result>(
    work: (instance: ServiceInstance<T>, stop: AbortSignal) => Result | Promise<Result>,
    options: WaitOptions = {},
  ): Promise<Result> {
    checkFunction("run: work", work);
    const stop = options?.signal ?? new AbortController().signal;
    await this.start(options);
    const instance = this.pick();
    try {
      return await work(instance, stop);
    } catch (error) {
      if (!isCancellation(error, stop, undefined)) this.noteError(instance);
      throw error;
    }
  }

  /**
   * Records an error for an instance that `pick` returned.
   * @throws TypeError if `instance` is not an instance
   */
  noteError(instance: ServiceInstance<T>): void {
    if (typeof instance?.id !== "string") {
      throw new TypeError(`noteError: the instance is ${describeValue(instance)}; expected a result of pick()`);
    }
    const failures = this.#failures.get(instance);
    if (failures !== undefined && !this.#hasExpired(failures)) failures.count++;
    else this.#failures.set(instance, { count: 1, sinceMs: this.#nowMs });
  }

  #isExcluded(instance: ServiceInstance<T>): boolean {
    const failures = this.#failures.get(instance);
    return failures !== undefined && failures.count >= this.#maxErrors && !this.#hasExpired(failures);
  }

  #hasExpired({ sinceMs }: Failures): boolean {
    return this.#nowMs - sinceMs >= this.#exclusionMs;
  }

  get #nowMs(): number {
    return this.#zk.environment.clock.monotonicMs();
  }
}
