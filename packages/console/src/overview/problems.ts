import { failoverShortfalls } from "@vivarium/core/base";
import type { Responses } from "@vivarium/gateway/responses";
import { formatCount, formatDuration } from "../components/format.ts";

/** Something that needs an operator. It is about the znode at `path`, or else about `view`. */
export interface Problem {
  readonly text: string;
  readonly path?: string;
  /** Default: the ensemble. */
  readonly view?: "locks";
}

type Member = Pick<Responses["ensemble"]["servers"][number], "id" | "client">;

export const nameOfServer = ({ id, client }: Member): string => (id === null ? (client ?? "Server") : `Server ${id}`);

/** Returns the style of a server's tag. A server whose state is unknown was not queried, and may be healthy. */
export function toneOfServer({ state, isServing }: { readonly state: string; readonly isServing: boolean }): string {
  if (state === "leader" || state === "standalone") return "primary";
  return isServing || state === "unknown" ? "" : "danger";
}

interface Ensemble {
  readonly servers: readonly (Member & { readonly isServing: boolean })[];
  readonly problems: readonly string[];
}
type Metrics = Pick<Responses["ensemble/metrics"], "servers">;

/** Warns of a member whose clients the other members could not carry. */
export function capacityWarnings(ensemble: Ensemble | undefined, metrics: Metrics | undefined): string[] {
  // A member without a known client port was not queried, and may be serving.
  const serving = ensemble?.servers.filter(({ isServing, client }) => isServing || client === null) ?? [];
  const metricOf = ({ id }: Member, name: string) =>
    metrics?.servers.find((each) => each.id === id)?.metrics[`zk_${name}`];
  return failoverShortfalls(serving, metricOf).map(({ limit, member }) => {
    const users = limit === "heap" ? "watches" : "connections and watches";
    return `If ${nameOfServer(member)} stops, the others may have too little memory for its ${users}. Run vivarium doctor for details.`;
  });
}

export function ensembleProblems(ensemble: Ensemble | undefined, metrics: Metrics | undefined): Problem[] {
  const alarmed = metrics?.servers.filter((server) => server.metrics["zk_digest_alarm"] === 1) ?? [];
  return [
    ...alarmed.map((server) => `${nameOfServer(server)} has a digest alarm: its data may differ from the others'.`),
    ...(ensemble?.problems ?? []),
    ...capacityWarnings(ensemble, metrics),
  ].map((text) => ({ text }));
}

/** Continues a sentence whose subject is the queue. */
export const describeStall = (stalledMs: number): string =>
  `is stalled: an item has been due for ${formatDuration(stalledMs)}, and none is running`;

type Found = Responses["overview"];

export const describeDeadlock = (cycle: Found["deadlocks"][number]): string =>
  `${cycle.map(({ holder, session, waitsFor }) => `${holder || session} waits for ${waitsFor}`).join(", ")}.`;

export function applicationProblems({
  services,
  queues,
  deadlocks,
}: Pick<Found, "services" | "queues" | "deadlocks">): Problem[] {
  return [
    ...deadlocks.map((cycle) => ({ view: "locks" as const, text: `Deadlock: ${describeDeadlock(cycle)}` })),
    ...services.flatMap(({ path, instances }) => (instances === 0 ? { path, text: "has no instances" } : [])),
    ...queues.flatMap(({ path, stalledMs }) => (stalledMs === null ? [] : { path, text: describeStall(stalledMs) })),
    ...queues.flatMap(({ path, dead }) => (dead ? { path, text: `has ${formatCount(dead, "dead item")}` } : [])),
  ];
}

/**
 * Lists the checks that lack their data, so that an overview without problems is not taken for a healthy one.
 * @param metrics the error message, if the request failed
 */
export function uncheckedParts(
  ensemble: Ensemble | undefined,
  metrics: Metrics | string | undefined,
  queues: Found["queues"],
): Problem[] {
  const subject = "Digest alarms and memory";
  const silent =
    typeof metrics === "object"
      ? (ensemble?.servers ?? []).filter(({ id }) => !metrics.servers.some((each) => each.id === id))
      : [];
  return [
    ...(typeof metrics === "string" ? [{ text: `${subject}: the metrics could not be read. ${metrics}` }] : []),
    ...silent.map((server) => ({ text: `${subject} of ${nameOfServer(server)}: its metrics could not be read.` })),
    ...queues.flatMap(({ path, dead }) =>
      dead === null ? { path, text: "may have dead items: you may not list them" } : [],
    ),
    ...queues.flatMap(({ path, items }) =>
      items === null ? { path, text: "may be stalled: its items could not be counted" } : [],
    ),
  ];
}
