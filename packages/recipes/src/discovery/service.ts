/**
 * The instances of one service, in memory, and the choice among them.
 *
 *   instances ─► enabled ─► not failed lately ─► strategy ─► one
 *                                 └ all have failed: any may be better than none
 */

import type { ZooKeeper } from "@vivarium/client";
import { ChildrenCache, type Selection } from "../caches/index.ts";
import { RecipeError } from "../core/errors.ts";
import type { InstanceCodec, ServiceInstance } from "./service-instance.ts";
import { roundRobin, type Strategy } from "./strategies.ts";

export interface ServiceOptions<T> {
  /** Who is next: `roundRobin()` (default), `random()`, `sticky()`, `zoneFirst(zone)`, or one's own. */
  strategy?: Strategy<T> | undefined;
  /** After so many errors an instance is left out. Default 2, as Curator. */
  maxErrors?: number | undefined;
  /** For so long, counted from the first of these errors. Milliseconds, default 30 000. */
  leaveOutMs?: number | undefined;
}

/** There is nobody to ask. */
export class NoInstanceError extends RecipeError {
  constructor(path: string, isReady: boolean) {
    const why = isReady
      ? "no instance is registered and enabled there"
      : "its instances are not known yet: await ready() first";
    super(path, `${path}: ${why}`);
  }
}

interface Failures {
  count: number;
  readonly sinceMs: number;
}

export class Service<T> extends ChildrenCache<ServiceInstance<T>> {
  readonly #zk: ZooKeeper;
  readonly #strategy: Strategy<T>;
  readonly #maxErrors: number;
  readonly #leaveOutMs: number;
  /** By the object: one that registers anew, or says something new of itself, begins afresh. */
  readonly #failures = new WeakMap<ServiceInstance<T>, Failures>();
  /** Made once for each change, not for each `pick`. */
  readonly #enabled: Selection<readonly ServiceInstance<T>[]> = this.select(({ entries }) =>
    [...entries.values()].filter(({ enabled }) => enabled),
  );

  /** @internal See Discovery.service. */
  constructor(
    zk: ZooKeeper,
    path: string,
    codec: InstanceCodec<T>,
    { strategy = roundRobin(), maxErrors = 2, leaveOutMs = 30_000 }: ServiceOptions<T>,
  ) {
    super(zk, path, { codec });
    this.#zk = zk;
    this.#strategy = strategy;
    this.#maxErrors = maxErrors;
    this.#leaveOutMs = leaveOutMs;
  }

  /** All that are registered and enabled, in the order of their ids. */
  get instances(): readonly ServiceInstance<T>[] {
    return this.#enabled.getSnapshot();
  }

  /** The next instance. @throws NoInstanceError */
  pick(): ServiceInstance<T> {
    const { instances } = this;
    if (instances.length === 0) throw new NoInstanceError(this.path, this.zxid > 0);
    const healthy = instances.filter((instance) => !this.#isLeftOut(instance));
    return this.#strategy(healthy.length === 0 ? instances : healthy, (below) => this.#zk.ports.random.int(below));
  }

  /** Calls `work` with the next instance, and counts an error that it throws. @throws NoInstanceError, and what `work` throws */
  async run<Result>(work: (instance: ServiceInstance<T>) => Result | Promise<Result>): Promise<Result> {
    const instance = this.pick();
    try {
      return await work(instance);
    } catch (error) {
      this.failed(instance);
      throw error;
    }
  }

  /** Counts an error of an instance that `pick` gave. */
  failed(instance: ServiceInstance<T>): void {
    const failures = this.#failures.get(instance);
    if (failures !== undefined && !this.#isPast(failures)) failures.count++;
    else this.#failures.set(instance, { count: 1, sinceMs: this.#nowMs });
  }

  #isLeftOut(instance: ServiceInstance<T>): boolean {
    const failures = this.#failures.get(instance);
    return failures !== undefined && failures.count >= this.#maxErrors && !this.#isPast(failures);
  }

  #isPast({ sinceMs }: Failures): boolean {
    return this.#nowMs - sinceMs >= this.#leaveOutMs;
  }

  get #nowMs(): number {
    return this.#zk.ports.clock.monotonicMs();
  }
}
