import { AddWatchMode, AddWatchRequest, CreateMode, EventType, OpCode, WatcherEvent } from "@vivarium/core/protocol";
import { bodies, fillerData } from "../bodies.ts";
import { createEmptyNode, withSessions } from "../bulk.ts";
import { withTimeout } from "../delay.ts";
import type { LoadSession } from "../session.ts";
import { type BenchmarkResult, microseconds, milliseconds, type Workload, type WorkloadContext } from "../workload.ts";

/** The requested session timeout. A server with a higher minSessionTimeout (by default 2 × tickTime) raises it. */
const TIMEOUT_MS = 6000;
const DEADLINE_MS = 120_000;
const SCALE_FACTOR = 8;

/**
 * Measures mass session expiry. Sessions that each own an ephemeral node disconnect at the same time. The workload
 * reports the time from the first deletion to the last, and the server's CPU time per session. It runs twice: with one
 * eighth of the sessions, then with all of them.
 */
export const expiry: Workload = {
  name: "expiry",
  description: "simultaneous expiry of many sessions, each with an ephemeral node",
  async run(context) {
    const maxSessions = context.settings.sessions;
    const results: BenchmarkResult[] = [];
    for (const count of [Math.max(1, Math.floor(maxSessions / SCALE_FACTOR)), maxSessions])
      results.push(...(await expire(context, count)));
    return results;
  },
};

async function expire(context: WorkloadContext, count: number): Promise<BenchmarkResult[]> {
  const { network, hosts, root, control, signal, process, onProgress } = context;
  const name = `${count.toLocaleString("en-US")} sessions expire`;
  const parent = await createEmptyNode(control, `${root}/of-${count}`);
  onProgress(`opening ${count} sessions`, 0);
  const cpuUs = () => (process?.cpuSeconds() ?? 0) * 1e6;
  const { tookMs, usedUs } = await withSessions(network, hosts, { count, timeoutMs: TIMEOUT_MS }, async (sessions) => {
    await Promise.all(sessions.map((session, index) => createEphemeral(session, `${parent}/e${index}`)));
    await control.call(OpCode.addWatch, (writer) =>
      AddWatchRequest.write(writer, { path: parent, mode: AddWatchMode.PERSISTENT_RECURSIVE }),
    );
    const allDeleted = timeDeletions(context, count);
    const beforeUs = cpuUs();
    onProgress(name, 0.5);
    for (const session of sessions) session.drop();
    const tookMs = await withTimeout(DEADLINE_MS, name, signal, allDeleted);
    return { tookMs, usedUs: cpuUs() - beforeUs };
  });
  const results = [milliseconds(`expiry.${count}`, `${name}: first to last expiry`, tookMs)];
  if (process !== undefined) {
    results.push(microseconds(`expiry.${count}.cpu`, `${name}: CPU time per session`, usedUs / count));
  }
  return results;
}

function createEphemeral(session: LoadSession, path: string): Promise<unknown> {
  const body = bodies.create(path, fillerData(0), CreateMode.EPHEMERAL);
  return session.call(OpCode.create, (writer) => writer.raw(body));
}

/** Resolves with the milliseconds between the first and the last of `count` NodeDeleted events. */
function timeDeletions({ control }: WorkloadContext, count: number): Promise<number> {
  let remaining = count;
  let firstMs = 0;
  return new Promise((resolve, reject) => {
    control.onLost = reject;
    control.onEvent = (reader) => {
      if (WatcherEvent.read(reader).type !== EventType.NodeDeleted) return;
      if (remaining === count) firstMs = performance.now();
      if (--remaining === 0) resolve(performance.now() - firstMs);
    };
  });
}
