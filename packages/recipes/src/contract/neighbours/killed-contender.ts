/** Kills contenders at each request in turn, and checks how long a surviving client has to wait. */
import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import type { ServiceProvider, TwoPhaseCommit } from "../../index.ts";
import { distantProcess } from "../distant-network.ts";
import type { AnyEntry, Context } from "../entry.ts";
import { ObservedClient } from "../observed-client.ts";
import { type Clients, Outcome, runCheck, type Scenario, SESSION_TIMEOUT_MS, STEP_LIMIT_MS } from "../scenario.ts";
import { isSelected, reportRun } from "../selection.ts";
import type { FaultyProcess } from "../sweep/faulty-process.ts";

/** The time for the survivor's own requests, including those of the use that it had begun before the kill. */
const NO_WAIT_MS = 1000;
/** The time limit of a ticket in a writer queue, once, however many writers have died. */
const SHORT_WAIT_MS = 2500;
/** The server expires a session at the first tick after its timeout. */
const SESSION_WAIT_MS = SESSION_TIMEOUT_MS + 2000 + NO_WAIT_MS;

/** The time after the kill within which the survivor must complete its uses, by recipe. The README has the same table. */
export const WAIT_AFTER_KILL: Readonly<Record<string, number>> = {
  AtomicLong: SHORT_WAIT_MS,
  AtomicValue: SHORT_WAIT_MS,
  Barrier: NO_WAIT_MS,
  changes: NO_WAIT_MS,
  ChildrenCache: NO_WAIT_MS,
  ClusterJob: NO_WAIT_MS,
  Configuration: SHORT_WAIT_MS,
  CountdownLatch: SHORT_WAIT_MS,
  DelayQueue: NO_WAIT_MS,
  DoubleBarrier: SESSION_WAIT_MS,
  FeatureFlags: SHORT_WAIT_MS,
  Group: SESSION_WAIT_MS,
  IdBlocks: SHORT_WAIT_MS,
  inspectLocks: NO_WAIT_MS,
  LeaderLatch: SESSION_WAIT_MS,
  LeaderSelector: SESSION_WAIT_MS,
  MultiLock: SESSION_WAIT_MS,
  Mutex: SESSION_WAIT_MS,
  NodeCache: NO_WAIT_MS,
  PersistentNode: SESSION_WAIT_MS,
  PriorityQueue: NO_WAIT_MS,
  Queue: NO_WAIT_MS,
  RateLimiter: SHORT_WAIT_MS,
  ReadWriteLock: SESSION_WAIT_MS,
  Semaphore: SESSION_WAIT_MS,
  ServiceDiscovery: NO_WAIT_MS,
  ServiceProvider: SESSION_WAIT_MS,
  SetPartitioner: SESSION_WAIT_MS,
  ShardedQueue: NO_WAIT_MS,
  SharedCount: SHORT_WAIT_MS,
  transact: SHORT_WAIT_MS,
  TreeCache: NO_WAIT_MS,
  TtlNode: NO_WAIT_MS,
  TwoPhaseCommit: NO_WAIT_MS,
};

/** What the survivor must do before its next use, because that use would otherwise meet the state of a victim. */
const RECOVERIES: Readonly<Record<string, (recipe: never, context: Context<unknown>) => Promise<void>>> = {
  async ServiceProvider(provider: ServiceProvider<unknown>, { until }) {
    await provider.start();
    await until(() => provider.names.length === 0);
  },
  async TwoPhaseCommit(commit: TwoPhaseCommit, { zk, path }) {
    if ((await zk.exists(path)) === null) return;
    await commit.abort();
    await commit.forget();
  },
};

/** The timeout of a request handler. It is shorter than the time limit of a ticket. */
const SHORT_TIMEOUT_MS = 400;
/** The victims are further from the server than the survivor, so that they lose conflicts and have to queue. */
const VICTIM_ROUTE = { delayMs: 3 };
const SURVIVOR_ROUTE = { delayMs: 2 };
/** The uses of the first victim whose requests are swept. The first one differs, because it creates nodes. */
const SWEPT_USES = 2;
const MAX_REQUESTS = 60;
/** The survivor must complete more than one use, so that a wait in each of them adds up. */
const SURVIVOR_USES = 3;

interface Variant {
  readonly victims: number;
  /** The timeout of the survivor's calls after the kill. If it is short, the survivor tries again. */
  readonly timeoutMs: number;
  readonly extensions: boolean;
}

/** Each pair of values occurs once. */
const VARIANTS: readonly Variant[] = [
  { victims: 1, timeoutMs: STEP_LIMIT_MS, extensions: false },
  { victims: 1, timeoutMs: SHORT_TIMEOUT_MS, extensions: true },
  { victims: 4, timeoutMs: STEP_LIMIT_MS, extensions: true },
  { victims: 4, timeoutMs: SHORT_TIMEOUT_MS, extensions: false },
];

/** Runs the typical use on a new instance. */
async function useOnce(scenario: Scenario, clients: Clients, timeoutMs: number): Promise<void> {
  const instance = scenario.instance(clients);
  instance.timeoutMs = timeoutMs;
  await instance.use().finally(() => instance.dispose());
}

/** Repeats the typical use while `goOn` returns true. A use assumes that it is alone, so it may fail here. */
async function contend(scenario: Scenario, clients: Clients, goOn: () => boolean): Promise<void> {
  while (goOn()) await useOnce(scenario, clients, SHORT_TIMEOUT_MS).catch(() => scenario.sleep(1));
}

async function survive(scenario: Scenario, clients: Clients, timeoutMs: number): Promise<void> {
  const { signal } = scenario;
  const { clock } = scenario.server.clientOptions;
  // The last requests of the victims are still in flight.
  await scenario.sleep(2 * VICTIM_ROUTE.delayMs);
  const instance = scenario.instance(clients);
  await RECOVERIES[scenario.entry.name]?.(instance.recipe as never, instance);
  await instance.dispose();
  for (let completed = 0; completed < SURVIVOR_USES && !signal.aborted;) {
    const startMs = clock.monotonicMs();
    const use = new Outcome(() => useOnce(scenario, clients, timeoutMs));
    await use.settled;
    // A loop or an iterator ends normally at its timeout, so the duration tells whether a use has timed out.
    if (clock.monotonicMs() - startMs >= timeoutMs) continue;
    use.assertResolved("a use after the kill");
    completed++;
  }
}

/** Kills all victims just before the first one sends request number `at`. Returns false if it sends fewer requests. */
async function killAt(scenario: Scenario, { victims, timeoutMs, extensions }: Variant, at: number): Promise<boolean> {
  const { server, entry } = scenario;
  const limitMs = WAIT_AFTER_KILL[entry.name.split(" ")[0] ?? ""] ?? assert.fail("add the recipe to WAIT_AFTER_KILL");
  const processes = Array.from({ length: victims }, () => distantProcess(server.clientOptions, VICTIM_ROUTE));
  const connect = async ({ clock, network }: FaultyProcess): Promise<Clients> => {
    const observed = new ObservedClient(scenario.maxReplies);
    await observed.connect(server, { clock, network, extensions, sessionTimeoutMs: SESSION_TIMEOUT_MS });
    // The client also has the role of the second one, so that a kill stops all that a use does.
    return { observed, other: observed.zk };
  };
  const survivorProcess = distantProcess(server.clientOptions, SURVIVOR_ROUTE);
  const clients = await server.advanceUntil(Promise.all([survivorProcess, ...processes].map(connect)));
  const [survivor, first, ...others] = clients as [Clients, Clients, ...Clients[]];
  let request: string | undefined;
  let isContending = true;
  try {
    const contention = new Promise<void>((resolve) => {
      let requests = 0;
      (processes[0] as FaultyProcess).onRequest = ({ description }) => {
        if (++requests !== at || !isContending) return;
        request = description;
        for (const victim of processes) victim.kill();
        resolve();
      };
      let uses = 0;
      void contend(scenario, first, () => isContending && uses++ < SWEPT_USES).then(resolve);
    });
    for (const victim of others) void contend(scenario, victim, () => isContending);
    const lastUse = contend(scenario, survivor, () => isContending);
    await scenario.complete("the contention", () => contention);
    isContending = false;
    if (request === undefined) return false;
    const uses = await scenario.settle(() => lastUse.then(() => survive(scenario, survivor, timeoutMs)), limitMs);
    uses.assertResolved(`${SURVIVOR_USES} uses within ${limitMs} ms after a kill before ${request}`);
    return true;
  } finally {
    isContending = false;
    scenario.abort();
    for (const victim of processes) {
      victim.link.close();
      victim.resume();
    }
    await scenario.settle(() => Promise.all(clients.map(({ observed }) => observed.zk.close())));
  }
}

/** Defines a test for each variant. `CONTRACT` and `CONTRACT_STRIDE` select requests as in the fault sweep. */
export function defineKillTests(entry: AnyEntry): void {
  const stride = Number(process.env["CONTRACT_STRIDE"] ?? 1);
  assert.ok(Number.isInteger(stride) && stride > 0, "CONTRACT_STRIDE must be a positive integer");
  for (const [offset, variant] of VARIANTS.entries()) {
    const { victims, timeoutMs, extensions } = variant;
    const timeouts = timeoutMs === SHORT_TIMEOUT_MS ? "short" : "long";
    const title = `${entry.name} [neighbour: killed] ${victims} killed, ${timeouts} timeouts, ${extensions ? "with" : "without"} extensions`;
    const titleAt = (at: number): string => `${title}, request ${at}:`;
    const selected = Array.from({ length: MAX_REQUESTS }, (_, index) => index + 1).filter(
      (at) => (at + offset) % stride === 0 && isSelected(titleAt(at)),
    );
    if (selected.length === 0) continue;
    test(title, async () => {
      let wasKilled = true;
      for (const at of selected) {
        const run = async (scenario: Scenario): Promise<void> => {
          wasKilled = await killAt(scenario, variant, at);
        };
        await runCheck(entry, { id: "neighbour: killed", title, run }).catch((cause) => {
          throw new Error(`${titleAt(at)} ${cause.message}`, { cause });
        });
        if (!wasKilled) return;
        reportRun(titleAt(at));
      }
    });
  }
}
