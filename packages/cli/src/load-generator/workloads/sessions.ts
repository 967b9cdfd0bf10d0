import { closeSessions, openSessions } from "../bulk.ts";
import { elapse } from "../elapse.ts";
import type { LoadSession } from "../session.ts";
import { type Arena, type Figure, kilobytes, opsPerSecond, percent, type Workload } from "../workload.ts";

const SETTLE_MS = 3000;
const TIMEOUT_MS = 30_000;
/** One third of the session timeout, so that every session pings once. */
const IDLE_MS = TIMEOUT_MS / 3;

/** Measures the server's memory per idle session, and its CPU usage while the sessions only send pings. */
export const sessions: Workload = {
  name: "sessions",
  about: "many idle sessions: connection rate, memory per session and CPU usage",
  async run(arena) {
    const { network, hosts, settings, process, onProgress } = arena;
    const count = settings.sessions;
    const name = `${count.toLocaleString("en-US")} sessions`;
    const before = process?.residentMegabytes() ?? 0;
    onProgress(`opening ${name}`, 0);
    const startMs = performance.now();
    let held: LoadSession[] = [];
    try {
      held = await openSessions(network, hosts, count, { timeoutMs: TIMEOUT_MS });
      const perSecond = (count / (performance.now() - startMs)) * 1000;
      const figures = [
        opsPerSecond("sessions.open", `opening ${name}`, perSecond),
        ...(await idle(arena, name, before)),
      ];
      await closeSessions(held);
      return figures;
    } finally {
      for (const session of held) session.drop();
    }
  },
};

/** Measures the server process while it receives only pings. */
async function idle({ process, settings, signal, onProgress }: Arena, name: string, before: number): Promise<Figure[]> {
  if (process === undefined) return [];
  await elapse(SETTLE_MS, signal);
  const eachKilobytes = ((process.residentMegabytes() - before) * 1024) / settings.sessions;
  const cpu = process.cpuSeconds();
  await elapse(IDLE_MS, signal, (share) => onProgress(`${name}, idle`, share));
  const busy = ((process.cpuSeconds() - cpu) / (IDLE_MS / 1000)) * 100;
  return [
    kilobytes("sessions.memory", `${name}: memory per session`, eachKilobytes),
    percent("sessions.idle", `${name}: idle CPU usage`, busy),
  ];
}
