import { closeSessions, openSessions } from "../bulk.ts";
import { delay } from "../delay.ts";
import type { LoadSession } from "../session.ts";
import {
  type BenchmarkResult,
  kilobytes,
  opsPerSecond,
  percent,
  type Workload,
  type WorkloadContext,
} from "../workload.ts";

const SETTLE_MS = 3000;
const TIMEOUT_MS = 30_000;
/** How long idle CPU usage is measured: one third of the session timeout, so that every session pings once. */
const IDLE_MS = TIMEOUT_MS / 3;

/** Measures the server's memory per idle session, and its CPU usage while the sessions only send pings. */
export const sessions: Workload = {
  name: "sessions",
  description: "many idle sessions: connection rate, memory per session and CPU usage",
  async run(context) {
    const { network, hosts, settings, process, onProgress } = context;
    const count = settings.sessions;
    const name = `${count.toLocaleString("en-US")} sessions`;
    const before = process?.residentMegabytes() ?? 0;
    onProgress(`opening ${name}`, 0);
    const startMs = performance.now();
    let idleSessions: LoadSession[] = [];
    try {
      idleSessions = await openSessions(network, hosts, count, { timeoutMs: TIMEOUT_MS });
      const perSecond = (count / (performance.now() - startMs)) * 1000;
      const results = [
        opsPerSecond("sessions.open", `opening ${name}`, perSecond),
        ...(await measureIdle(context, name, before)),
      ];
      await closeSessions(idleSessions);
      return results;
    } finally {
      for (const session of idleSessions) session.drop();
    }
  },
};

/** Measures the server process while it receives only pings. */
async function measureIdle(
  { process, settings, signal, onProgress }: WorkloadContext,
  name: string,
  before: number,
): Promise<BenchmarkResult[]> {
  if (process === undefined) return [];
  await delay(SETTLE_MS, signal);
  const kilobytesPerSession = ((process.residentMegabytes() - before) * 1024) / settings.sessions;
  const cpu = process.cpuSeconds();
  await delay(IDLE_MS, signal, (fraction) => onProgress(`${name}, idle`, fraction));
  const cpuPercent = ((process.cpuSeconds() - cpu) / (IDLE_MS / 1000)) * 100;
  return [
    kilobytes("sessions.memory", `${name}: memory per session`, kilobytesPerSession),
    percent("sessions.idle", `${name}: idle CPU usage`, cpuPercent),
  ];
}
