/** Load-balancing strategies for service providers. Each factory call returns a strategy with separate state. */
import { checkOptions } from "@vivarium/client/internal";
import { checkFunction, describeValue } from "../core/arguments.ts";
import type { ServiceInstance } from "./service-instance.ts";

/**
 * Selects one of `instances`, which is non-empty and sorted by id. `randomInt(n)` returns an integer from 0 to n - 1.
 */
export type ProviderStrategy<T = unknown> = (
  instances: readonly ServiceInstance<T>[],
  randomInt: (below: number) => number,
) => ServiceInstance<T>;

const at = <T>(instances: readonly T[], index: number): T => instances[index % instances.length] as T;

/**
 * Returns a strategy that cycles through the instances in id order.
 *
 * @example
 * new ServiceDiscovery(zk, "/services").service("api", { strategy: roundRobin() });
 */
export function roundRobin<T>(): ProviderStrategy<T> {
  let last = "";
  return (instances) => {
    const next = at(
      instances,
      Math.max(
        0,
        instances.findIndex(({ id }) => id > last),
      ),
    );
    last = next.id;
    return next;
  };
}

/**
 * Returns a strategy that selects an instance at random.
 *
 * @example
 * new ServiceDiscovery(zk, "/services").service("api", { strategy: randomInstance() });
 */
export function randomInstance<T>(): ProviderStrategy<T> {
  return (instances, randomInt) => at(instances, randomInt(instances.length));
}

/**
 * Returns a strategy that keeps selecting the same instance while it is available.
 *
 * @param next Selects the first instance and each replacement. Default: at random.
 * @example
 * new ServiceDiscovery(zk, "/services").service("api", { strategy: sticky() });
 */
export function sticky<T>(next: ProviderStrategy<T> = randomInstance()): ProviderStrategy<T> {
  checkFunction("sticky: next", next);
  let selectedId: string | undefined;
  return (instances, randomInt) => {
    const instance = instances.find(({ id }) => id === selectedId) ?? next(instances, randomInt);
    selectedId = instance.id;
    return instance;
  };
}

/**
 * Returns a strategy that prefers the instances in `zone`, and falls back to all instances if the zone has none.
 *
 * `next` selects among the candidates (default: round robin). `zoneOf` returns an instance's zone (default:
 * `payload.zone`).
 *
 * @example
 * new ServiceDiscovery(zk, "/services").service("api", { strategy: zoneFirst("eu") });
 */
export function zoneFirst<T>(
  zone: string,
  options: { next?: ProviderStrategy<T>; zoneOf?: (instance: ServiceInstance<T>) => unknown } = {},
): ProviderStrategy<T> {
  if (typeof zone !== "string") {
    throw new TypeError(`zoneFirst: the zone is ${describeValue(zone)}; expected a string, as in zoneFirst("eu")`);
  }
  checkOptions("zoneFirst", options, { next: true, zoneOf: true });
  const { next = roundRobin(), zoneOf = zoneInPayload } = options;
  checkFunction("zoneFirst: next", next);
  checkFunction("zoneFirst: zoneOf", zoneOf);
  return (instances, randomInt) => {
    const instancesInZone = instances.filter((instance) => zoneOf(instance) === zone);
    return next(instancesInZone.length === 0 ? instances : instancesInZone, randomInt);
  };
}

function zoneInPayload({ payload }: ServiceInstance): unknown {
  return (payload as { zone?: unknown } | null)?.zone;
}
