/** Compares the connections and watches of the running server with what Vivarium could hold in its place. */
import { fourLetterWord, type ServerView } from "@vivarium/client";
import type { ClientLimit } from "@vivarium/core/base";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { NodeMemoryGauge } from "@vivarium/server/internal/memory";
import { estimateClientMemory, type PlannedServer } from "@vivarium/server/internal/service";
import { LIMIT_TEXTS } from "../doctor/failover-capacity.ts";
import { bytesText, plural } from "../doctor/finding.ts";
import { parseMetrics } from "../doctor/query-servers.ts";
import type { Survey } from "./survey.ts";

/** The assumed length of a watched path, which `mntr` does not report. */
const PATH_LENGTH = 100;

interface Load {
  readonly connections: number;
  readonly watches: number;
}

type Ports = Pick<ServerConfig, "clientPort" | "secureClientPort" | "clientPortUnification">;
type Outcome = { problems: string[]; notes: string[] };

/** Reads each member's load from `mntr`, and assumes that the new server gets the memory of this process. */
export async function checkCapacity(
  config: ServerConfig,
  survey: Survey,
  { treeBytes, timeoutMs }: { readonly treeBytes: number; readonly timeoutMs: number },
): Promise<Outcome> {
  const { self, others, members, queryOptions } = survey;
  const loadOf = async ({ id, client, isServing }: ServerView): Promise<Load | undefined> => {
    if (!isServing || client === null) return undefined;
    // The client port in a server line is a plaintext port.
    const isPlaintext = members.some((member) => member.id === id && member.client !== undefined);
    const options = { timeoutMs, tls: isPlaintext ? undefined : queryOptions.tls };
    const metrics = parseMetrics(await fourLetterWord(client, "mntr", options).catch(() => ""));
    const [connections, watches] = [metrics.get("num_alive_connections"), metrics.get("watch_count")];
    return connections === undefined || watches === undefined ? undefined : { connections, watches };
  };
  const [own, ...rest] = await Promise.all([self, ...others].map(loadOf));
  if (own === undefined) {
    const note =
      "This server did not answer mntr, so its connections and watches were not compared with what Vivarium can hold. Check that mntr is in 4lw.commands.whitelist.";
    return { problems: [], notes: [note] };
  }
  const known = rest.filter((load) => load !== undefined);
  return compareCapacity({ config, memory: new NodeMemoryGauge(), treeBytes }, own, known);
}

/**
 * `mntr` tells neither which clients use TLS nor which paths they watch. It is therefore a problem only if the present
 * load does not fit in the best case. A note says if the worst case, with a share of another member's load, does not.
 */
export function compareCapacity(
  server: PlannedServer & { readonly config: Ports },
  own: Load,
  others: readonly Load[],
): Outcome {
  const { config, memory } = server;
  const offersTls = config.secureClientPort !== undefined || config.clientPortUnification;
  const requiresTls = offersTls && config.clientPort === undefined;
  const peakOf = (key: keyof Load): number =>
    own[key] + (others.length < 2 ? 0 : Math.ceil(Math.max(...others.map((load) => load[key])) / others.length));
  const peak = { connections: peakOf("connections"), watches: peakOf("watches") };
  const best = estimateClientMemory(server, { ...own, tlsConnections: requiresTls ? own.connections : 0 });
  const worst = estimateClientMemory(server, {
    ...peak,
    tlsConnections: offersTls ? peak.connections : 0,
    pathLength: PATH_LENGTH,
  });

  const afterFailure = others.length < 2 ? "" : `, or about ${loadText(peak)} while another member is down`;
  const tls = requiresTls
    ? "every client uses TLS"
    : offersTls
      ? "any number of clients use TLS"
      : "no client uses TLS";
  const notes = [
    `This server has ${loadText(own)}${afterFailure}. The estimate of their memory assumes that ${tls}, and that Vivarium gets the memory of this command: ${bytesText(memory.totalBytes)}, with a heap of ${bytesText(memory.heapBytes)}. If it gets less, run the check with its limits.`,
  ];
  const problems: string[] = [];
  for (const limit of Object.keys(best) as ClientLimit[]) {
    const { users, name, remedy } = LIMIT_TEXTS[limit];
    const { neededBytes, limitBytes } = best[limit];
    const available = `${name} would be ${bytesText(limitBytes)}`;
    if (neededBytes > limitBytes) {
      problems.push(
        `The ${users} need at least ${bytesText(neededBytes)}, but ${available}, so Vivarium would keep disconnecting clients. ${remedy}.`,
      );
    } else if (worst[limit].neededBytes > limitBytes) {
      notes.push(
        `The ${users} may not fit: ${available}. They need at least ${bytesText(neededBytes)} now, and up to ${bytesText(worst[limit].neededBytes)} if each watch has its own path of ${PATH_LENGTH} characters${afterFailure && " and another member is down"}. ${remedy}.`,
      );
    }
  }
  return { problems, notes };
}

const loadText = ({ connections, watches }: Load): string =>
  `${plural(connections, "connection")} and ${plural(watches, "watch", "watches")}`;
