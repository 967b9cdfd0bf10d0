import { setTimeout as sleep } from "node:timers/promises";
import { ErrorCode } from "@vivarium/core/protocol";
import { create } from "@vivarium/test-support";
import { CheckingClient, type ServerProcess } from "@vivarium/test-support/processes";
import { type AbuseOptions, AttackedEnsemble, type Turn, untilConclusive } from "./attacked-ensemble.ts";
import { type Attack, Attacker } from "./attacker.ts";
import { createAttackedNodes, memoryAttacks } from "./memory-attacks.ts";
import { megabytes, metricsOf } from "./server-memory.ts";
import { ESTABLISHED_MS, expectOk, runClientRound, wellBehavedClients } from "./well-behaved-clients.ts";

/**
 * How long a follower is paused. It exceeds syncLimit, so that the leader first buffers proposals for the follower,
 * then drops it and must sync it again.
 */
const FOLLOWER_STALL_MS = 15_000;
const FOLLOWER_RUN_MS = 5000;
const FILL_BYTES = 100_000;
/**
 * The highest acceptable logging rate. The log throttle allows ten lines of each kind per ten seconds. Without it,
 * wrong passwords alone would log 80 per second.
 */
const MAX_LOG_LINES_PER_SECOND = 25;

/**
 * Fills the data tree, then runs all attacks on memory at once, while one follower is repeatedly paused. Returns the
 * longest turn.
 *
 * @throws Error if a server breaks a rule of `AttackedEnsemble`, or a well-behaved client gets an error or times out.
 */
export function runMemoryAttacks(options: AbuseOptions): Promise<Turn> {
  return untilConclusive(options, () => runOnce(options));
}

async function runOnce(options: AbuseOptions): Promise<Turn> {
  const ensemble = await AttackedEnsemble.start(options, { tls: false });
  let client: CheckingClient | undefined;
  try {
    client = await CheckingClient.connect({ port: ensemble.target.port });
    await attack(ensemble, client, options);
    return ensemble.takeLongestTurn();
  } catch (error) {
    throw new Error(`${ensemble.logs}\n${(error as Error).message}`, { cause: error });
  } finally {
    client?.destroy();
    await ensemble.stop();
  }
}

async function attack(ensemble: AttackedEnsemble, client: CheckingClient, options: AbuseOptions): Promise<void> {
  const { seconds, limitBytes, deadlineMs, onProgress } = options;
  const { target, leader } = ensemble;
  const memory = () =>
    `resident ${megabytes(leader.residentBytes ?? 0)}, peak ${ensemble.peakResidentBytes().map(megabytes).join(", ")}`;
  ensemble.attribute("filling the tree");
  const [treeBytes] = await Promise.all([fillTree(client, limitBytes), sleep(ESTABLISHED_MS)]);
  onProgress(`the tree is full at ${megabytes(treeBytes)}; ${memory()}`);
  const linesBefore = ensemble.leaderLogLines;
  const attackers = memoryAttacks().map((attackSpec, i) => ({
    attackSpec,
    attacker: new Attacker(target, [attackSpec.sharesAddress ? "127.0.0.1" : `127.0.1.${i + 1}`]),
  }));
  const clients = wellBehavedClients(client, target, deadlineMs);
  ensemble.attribute("all attacks on memory at once");
  await ensemble.supervise(
    (finished) => pause(seconds * 1000, finished),
    [
      ...attackers.map(({ attackSpec, attacker }) => attackRound(attackSpec, attacker)),
      ...clients.map((client) => () => runClientRound(client, deadlineMs)),
      (finished) => stall(ensemble.follower, finished),
      async (finished) => {
        await pause(10_000, finished);
        ensemble.purge();
        onProgress(memory());
      },
    ],
  );

  const idle = attackers.find(({ attacker }) => attacker.connections === 0);
  if (idle !== undefined) throw new Error(`the attack "${idle.attackSpec.name}" never reached the server`);
  const counts = (await metricsOf(target.port, deadlineMs)).matchAll(/^zk_memory_budget_\w+_shed_count\t(\d+)$/gm);
  const shed = [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
  if (shed === 0)
    throw new Error("the memory budget was never exhausted, so this run is inconclusive; run it for longer");
  const logLines = ensemble.leaderLogLines - linesBefore;
  if (logLines > MAX_LOG_LINES_PER_SECOND * Math.max(seconds, 10)) {
    throw new Error(
      `the server logged ${logLines} lines in ${seconds} s; expected at most ${MAX_LOG_LINES_PER_SECOND} a second`,
    );
  }
  onProgress(`the leader shed ${shed} consumers and logged ${logLines} lines`);
  for (const { name, rounds, longestMs } of clients) {
    onProgress(`${name}: ${rounds} rounds without an error, longest ${longestMs.toFixed(0)} ms`);
  }
}

/**
 * Creates the znodes that the attacks use, then fills the tree until the server rejects writes. Returns the bytes of
 * filler.
 */
async function fillTree(client: CheckingClient, limitBytes: number): Promise<number> {
  await createAttackedNodes(client);
  await expectOk(client, create("/fill"));
  const data = new Uint8Array(FILL_BYTES);
  let created = 0;
  for (let batch = 0; created * FILL_BYTES < limitBytes; batch++) {
    const replies = await Promise.all(
      Array.from({ length: 20 }, (_, i) => client.send(create(`/fill/${batch}-${i}`, { data }))),
    );
    created += replies.filter(({ err }) => err === ErrorCode.OK).length;
    const refusal = replies.find(({ err }) => err !== ErrorCode.OK);
    if (refusal?.err === ErrorCode.QUOTAEXCEEDED) return created * FILL_BYTES;
    if (refusal !== undefined) throw new Error(`filling the tree failed with error ${refusal.err}`);
  }
  throw new Error(`the server accepted ${megabytes(created * FILL_BYTES)} of data, which is its entire memoryLimit`);
}

function attackRound(attackSpec: Attack, attacker: Attacker): (finished: AbortSignal) => Promise<void> {
  return async (finished) => {
    await attackSpec.round(attacker);
    await pause(attackSpec.holdMs, finished);
    attacker.endRound();
  };
}

async function stall(follower: ServerProcess, finished: AbortSignal): Promise<void> {
  follower.signal("SIGSTOP");
  await pause(FOLLOWER_STALL_MS, finished);
  follower.signal("SIGCONT");
  await pause(FOLLOWER_RUN_MS, finished);
}

/** Waits for the delay, or until the test ends. */
function pause(delayMs: number, finished: AbortSignal): Promise<void> {
  // It rejects only when it is aborted.
  return sleep(delayMs, undefined, { signal: finished }).catch(() => {});
}
