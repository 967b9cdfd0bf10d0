import { openSessions, opsPerSecond, withSessions } from "../../../../packages/cli/src/load-generator/index.ts";
import { warmUpByRepeating } from "../load-server.ts";
import { hostsOf, network } from "../server-probes.ts";
import { halfTheRounds, type Suite } from "../suite.ts";

/** Number of sessions in each step of the warm-up. */
const WARM_UP = 200;

/** Measures how fast an ensemble opens thousands of sessions at once, both global (replicated) and local. */
export const opening: Suite = {
  name: "opening",
  about: "three servers: rate of opening thousands of global and local sessions",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  async run(context) {
    for (const kind of ["global", "local"]) {
      context.setStatus(`starting three servers for ${kind} sessions`);
      await using ensemble = await context.target.startEnsemble({ localSessionsEnabled: kind === "local" });
      const { servers } = ensemble;
      const hosts = hostsOf(...servers);
      await warmUpByRepeating(context, () => withSessions(network, hosts, { count: WARM_UP }, async () => {}));
      const { sessions: count } = context.scale;
      context.setStatus(`opening ${count} ${kind} sessions`);
      const startMs = performance.now();
      const opened = await openSessions(network, hosts, count);
      const perSecond = (count * 1000) / (performance.now() - startMs);
      for (const session of opened) session.drop();
      context.record(opsPerSecond(`sessions.${kind}`, `three servers: ${kind} sessions opened`, perSecond));
    }
  },
};
