import { OpCode } from "@vivarium/core/protocol";
import { bodies, fillerData } from "../bodies.ts";
import { createEmptyNode, withSessions } from "../bulk.ts";
import { delay, withTimeout } from "../delay.ts";
import { type Prober, withProber } from "../prober.ts";
import type { LoadSession } from "../session.ts";
import { firstAddress, milliseconds, type Workload, type WorkloadContext } from "../workload.ts";

const ROUNDS = 5;
const IDLE_WAIT_MS = 500;
const DEADLINE_MS = 60_000;

const median = (values: number[]) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0;

/**
 * Measures watch fan-out. Many sessions watch one node, which is then changed. The workload reports the time until the
 * last session receives the event, and the latency that another client sees during that time.
 */
export const watches: Workload = {
  name: "watches",
  description: "many watches on one node: time to deliver all events, and the latency of another client",
  async run(context) {
    const { network, hosts, settings, root, control, onProgress } = context;
    const count = settings.sessions;
    const path = await createEmptyNode(control, `${root}/watched`);
    const other = await createEmptyNode(control, `${root}/other`);
    onProgress(`opening ${count} sessions`, 0);
    const rounds = await withSessions(network, hosts, { count }, (watchers) =>
      withProber({ address: firstAddress(hosts), path: other }, (prober) =>
        measureRounds(context, { path, watchers, prober }),
      ),
    );
    const name = `${count.toLocaleString("en-US")} watches on one node`;
    const medianOf = (pick: (round: Round) => number) => median(rounds.map(pick));
    return [
      milliseconds(
        "watches.fan-out",
        `${name}: time to deliver all events`,
        medianOf(({ fanOutMs }) => fanOutMs),
      ),
      milliseconds(
        "watches.ping",
        `${name}: maximum ping latency of another client`,
        medianOf(({ pingMs }) => pingMs),
      ),
      milliseconds(
        "watches.read",
        `${name}: maximum read latency of another client`,
        medianOf(({ readMs }) => readMs),
      ),
    ];
  },
};

interface Round {
  readonly fanOutMs: number;
  readonly pingMs: number;
  readonly readMs: number;
}

/** Runs several rounds. Each round sets the watches, waits for the server to become idle, and changes the node. */
async function measureRounds(
  { control, signal, onProgress }: WorkloadContext,
  { path, watchers, prober }: { path: string; watchers: readonly LoadSession[]; prober: Prober },
): Promise<Round[]> {
  const rounds: Round[] = [];
  const change = bodies.setData(path, fillerData(10));
  while (rounds.length < ROUNDS) {
    onProgress("changing a watched node", rounds.length / ROUNDS);
    await withTimeout(DEADLINE_MS, "setting the watches", signal, watchAll(watchers, path));
    await delay(IDLE_WAIT_MS, signal);
    await prober.report();
    const notified = allNotified(watchers);
    const startMs = performance.now();
    control.send(OpCode.setData, change);
    control.flush();
    await withTimeout(DEADLINE_MS, "delivering the watch events", signal, notified);
    const fanOutMs = performance.now() - startMs;
    const { maxPingUs, maxReadUs } = await prober.report();
    rounds.push({ fanOutMs, pingMs: maxPingUs / 1000, readMs: maxReadUs / 1000 });
  }
  return rounds;
}

async function watchAll(sessions: readonly LoadSession[], path: string): Promise<void> {
  const body = bodies.read(path, true);
  await Promise.all(sessions.map((session) => session.call(OpCode.getData, (writer) => writer.raw(body))));
}

function allNotified(sessions: readonly LoadSession[]): Promise<void> {
  let remaining = sessions.length;
  return new Promise((resolve, reject) => {
    for (const session of sessions) {
      session.onEvent = () => {
        if (--remaining === 0) resolve();
      };
      session.onLost = reject;
    }
  });
}
