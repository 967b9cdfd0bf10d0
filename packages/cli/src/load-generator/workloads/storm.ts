import { closeSessions, createEmptyNode, withSessions } from "../bulk.ts";
import { withTimeout } from "../delay.ts";
import { withProber } from "../prober.ts";
import { LoadSession } from "../session.ts";
import { firstAddress, milliseconds, type Workload, type WorkloadContext } from "../workload.ts";

const DEADLINE_MS = 120_000;

/** Measures a reconnect storm: all sessions disconnect and reconnect at once, as after a network switch restarts. */
export const storm: Workload = {
  name: "storm",
  description: "reconnect storm: half of --sessions disconnect and reconnect at once",
  async run(context) {
    const { network, hosts, settings, root, control, onProgress } = context;
    const count = Math.max(1, settings.sessions >> 1);
    const name = `${count.toLocaleString("en-US")} sessions reconnect at once`;
    const path = await createEmptyNode(control, `${root}/other`);
    onProgress(`opening ${count} sessions`, 0);
    return withSessions(network, hosts, { count }, (sessions) =>
      withProber({ address: firstAddress(hosts), path }, async (prober) => {
        await prober.report();
        onProgress(name, 0.5);
        const tookMs = await reconnectAll(context, sessions);
        const { maxPingUs, maxReadUs } = await prober.report();
        const othersMs = Math.max(maxPingUs, maxReadUs) / 1000;
        return [
          milliseconds("storm", `${name}: total time`, tookMs),
          milliseconds("storm.others", `${name}: maximum latency of another client`, othersMs),
        ];
      }),
    );
  },
};

/** Drops all connections, and returns the milliseconds until every session has reconnected. */
async function reconnectAll({ network, signal }: WorkloadContext, sessions: readonly LoadSession[]): Promise<number> {
  for (const session of sessions) session.drop();
  const startMs = performance.now();
  const opening = sessions.map(({ address, id, password }) =>
    LoadSession.open(network, address, { deadlineMs: DEADLINE_MS, resume: { id, password } }),
  );
  const reconnected = await withTimeout(DEADLINE_MS, "reconnecting", signal, Promise.all(opening));
  const tookMs = performance.now() - startMs;
  await closeSessions(reconnected);
  return tookMs;
}
