/** Thousands of clients that come at once: sessions that a whole ensemble logs, and sessions that only their server knows. */
import { openSessions, opsPerSecond, withSessions } from "../../../../packages/cli/dist/load-generator/index.js";
import { fewerTurns, type Part } from "../part.ts";
import { hostsOf, network } from "../server-view.ts";

/** Opened and closed before it counts. */
const WARM_UP = 1000;

export const opening: Part = {
  name: "opening",
  about: "three servers: how fast thousands of sessions open, global ones and local ones",
  roles: ["ours", "theirs"],
  turns: fewerTurns,
  async run(stage) {
    for (const kind of ["global", "local"]) {
      stage.doing(`starting three servers for ${kind} sessions`);
      const { servers, end } = await stage.contender.startEnsemble({ localSessionsEnabled: kind === "local" });
      try {
        const hosts = hostsOf(...servers);
        await withSessions(network, hosts, { count: WARM_UP }, async () => {});
        const { sessions: count } = stage.scale;
        stage.doing(`opening ${count} ${kind} sessions`);
        const startMs = performance.now();
        const opened = await openSessions(network, hosts, count);
        const perSecond = (count * 1000) / (performance.now() - startMs);
        for (const session of opened) session.drop();
        stage.record(opsPerSecond(`sessions.${kind}`, `three servers: ${kind} sessions opened`, perSecond));
      } finally {
        await end();
      }
    }
  },
};
