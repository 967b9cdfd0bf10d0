import type { Responses } from "@vivarium/gateway/responses";
import { formatCount } from "../components/format.ts";

/** Something that needs an operator. It is about the znode at `path`, or else about the ensemble. */
export interface Problem {
  readonly text: string;
  readonly path?: string;
}

type Member = Pick<Responses["ensemble"]["servers"][number], "id" | "client">;

export const nameOfServer = ({ id, client }: Member): string => (id === null ? (client ?? "Server") : `Server ${id}`);

export function ensembleProblems(
  ensemble: Pick<Responses["ensemble"], "problems"> | undefined,
  metrics: Pick<Responses["ensemble/metrics"], "servers"> | undefined,
): Problem[] {
  const alarmed = metrics?.servers.filter((server) => server.metrics["zk_digest_alarm"] === 1) ?? [];
  return [
    ...alarmed.map((server) => `${nameOfServer(server)} has a digest alarm: its data may differ from the others'.`),
    ...(ensemble?.problems ?? []),
  ].map((text) => ({ text }));
}

export function applicationProblems({
  services,
  queues,
}: Pick<Responses["overview"], "services" | "queues">): Problem[] {
  return [
    ...services.flatMap(({ path, instances }) => (instances === 0 ? { path, text: "has no instances" } : [])),
    ...queues.flatMap(({ path, dead }) => (dead ? { path, text: `has ${formatCount(dead, "dead item")}` } : [])),
  ];
}
