/**
 * Remembers the services that this tab has seen. The server deletes a service's node soon after its last instance has
 * gone, and ZooKeeper then has no trace of the service.
 */
import { effect, signal } from "@preact/signals";
import { parentOf } from "@vivarium/core/protocol";
import type { Responses } from "@vivarium/gateway/responses";
import { getJson } from "../gateway/nodes.ts";
import { gatewayUrl } from "../gateway/request.ts";
import { identitySignal, onIdentityEnd, signInStatus, signInStatusLoaded } from "../gateway/sign-in.ts";

type Search = Responses["overview"];

export interface Service extends Readonly<Search["services"][number]> {
  /** Whether it is known only from an earlier search. */
  readonly isRemembered?: boolean;
}

const STORAGE_KEY = `vivarium.services ${gatewayUrl}`;
const MAX_REMEMBERED = 2000;
/** The most services that are looked up one by one after an incomplete search. */
const MAX_LOOKUPS = 50;

/** The path of each service, and the user who last saw it. The one seen longest ago comes first. */
const known = signal<ReadonlyMap<string, string | null>>(new Map());
// An expired sign-in must not end an alarm. Only the user who saw a service is shown it.
onIdentityEnd((mayReturn) => {
  if (!mayReturn) known.value = new Map();
});

/** The paths that were seen as another recipe. An idle lock looks exactly like a service without instances. */
const otherRecipes = identitySignal<ReadonlySet<string>>(new Set());

// A browser can deny the storage, or have no space in it. The services are then remembered until the next reload.
try {
  known.value = new Map(JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "[]"));
} catch {}
effect(() => {
  const json = JSON.stringify([...known.value]);
  try {
    sessionStorage.setItem(STORAGE_KEY, json);
  } catch {}
});

export function forgetService(path: string): void {
  known.value = new Map([...known.value].filter(([other]) => other !== path));
}

/** Omits the services that the user has forgotten since the search. */
export function withoutForgotten(services: readonly Service[]): Service[] {
  return services.filter(({ path, isRemembered }) => !isRemembered || known.value.has(path));
}

/** Searches below `base`, remembers the services, and adds the remembered ones that the search has not found. */
export async function searchWithKnownServices(
  base: string,
  signal: AbortSignal,
): Promise<Omit<Search, "services"> & { readonly services: Service[] }> {
  const found = await getJson("overview", { path: base, signal });
  await signInStatusLoaded;
  signal.throwIfAborted();
  const user = signInStatus.peek().user ?? signInStatus.peek().certificate;
  const inUse = [...found.locks, ...found.elections, ...found.queues].map(({ path }) => path);
  const live = found.services.flatMap(({ path, instances }) => (instances > 0 ? path : []));
  const earlier = otherRecipes.peek().difference(new Set([...inUse, ...live]));
  otherRecipes.value = new Set([...earlier, ...inUse].slice(-MAX_REMEMBERED));
  // The emptied folder of a known service looks like a service without instances too.
  const notServices = new Set([...known.peek().keys()].map(parentOf)).union(otherRecipes.peek());
  const services: Service[] = found.services.filter(({ path, instances }) => instances > 0 || !notServices.has(path));
  const current = new Map(services.map(({ path }) => [path, user]));
  const others = [...known.peek()].filter(([path]) => !current.has(path) && !otherRecipes.peek().has(path));
  known.value = new Map([...others, ...current].slice(-MAX_REMEMBERED));
  // The user can change while the page is not loaded, which does not reset `known`.
  const missing = others.filter(
    ([path, seenBy]) => (seenBy === null || seenBy === user) && (base === "/" || `${path}/`.startsWith(`${base}/`)),
  );
  for (const [path] of found.isComplete ? missing : missing.slice(-MAX_LOOKUPS)) {
    const search = found.isComplete ? undefined : await getJson("services", { path, signal });
    const service = search?.services.find((each) => each.path === path);
    if (service !== undefined) services.push(service);
    else if (search?.isComplete !== false) services.push({ path, instances: 0, isRemembered: true });
  }
  return { ...found, services: services.sort((a, b) => (a.path < b.path ? -1 : 1)) };
}
