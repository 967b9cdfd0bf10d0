/** All metric definitions, grouped by topic. */

import type { SessionPasswordStatus } from "../auth/index.ts";
import type { DigestAlarm } from "../service/digest-alarm.ts";
import type { ServerInService } from "../service/server-in-service.ts";
import type { EnsembleFacts } from "./ensemble-facts.ts";
import type { Figure, FigureRow } from "./figure.ts";
import { connectionFigures, packetFigures } from "./of-clients.ts";
import { ensembleFigures, leaderFigures, learnerFigures } from "./of-ensemble.ts";
import { processFigures } from "./of-process.ts";
import { operationFigures, requestFigures } from "./of-requests.ts";
import { quotaFigures, storageFigures, treeFigures, watchFigures } from "./of-state.ts";
import { quotaSums } from "./quota-sums.ts";
import type { ServerStats } from "./server-stats.ts";

export const figureRows: Readonly<Record<string, readonly FigureRow[]>> = {
  Ensemble: ensembleFigures,
  Leader: leaderFigures,
  Learner: learnerFigures,
  "Connections and sessions": connectionFigures,
  Packets: packetFigures,
  Requests: requestFigures,
  "Requests by type": operationFigures,
  "Data tree": treeFigures,
  Watches: watchFigures,
  Quotas: quotaFigures,
  "Log and snapshots": storageFigures,
  Process: processFigures,
};

const rows = Object.values(figureRows).flat();

/** Reads the current values. Omits metrics that do not apply to this server's role, or while it is not serving. */
export function* figuresOf(known: {
  readonly server: ServerInService | null;
  readonly stats: ServerStats;
  readonly digestAlarm?: DigestAlarm["state"];
  readonly sessionPasswords?: SessionPasswordStatus | undefined;
  readonly ensemble?: EnsembleFacts | undefined;
}): Generator<Figure, void, void> {
  const { server, ensemble } = known;
  const source = { ...known, ensemble, leader: ensemble?.leader, quotas: quotaSums(server) };
  for (const row of rows) {
    const figure = row.read(source);
    if (figure !== undefined) yield figure;
  }
}
