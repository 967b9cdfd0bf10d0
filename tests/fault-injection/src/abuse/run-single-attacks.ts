import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "@vivarium/core/runtime";
import { CheckingClient } from "@vivarium/test-support/processes";
import {
  type AbuseOptions,
  AttackedEnsemble,
  describeTurn,
  longerTurn,
  NO_TURN,
  type Turn,
  untilConclusive,
} from "./attacked-ensemble.ts";
import { type Attack, Attacker, type Setup, times } from "./attacker.ts";
import { inputAttacks } from "./input-attacks.ts";
import { createAttackedNodes, memoryAttacks } from "./memory-attacks.ts";
import { storedDataAttacks } from "./stored-data-attacks.ts";
import { ESTABLISHED_MS, runClientRound, wellBehavedClients } from "./well-behaved-clients.ts";

/** What a server chooses in the Helm chart's pod of 1 GiB. The stored data would not fit into much less. */
const POD = { limitBytes: 921 << 20, heapMb: 512 };
const SETUPS: readonly Setup[] = ["plain", "TLS", "TLS and ioThreads"];
/** So many addresses get past the limits for one address. */
const ADDRESSES = times(30, (i) => `127.0.2.${i + 1}`);
/** The longest wait for the server to finish with the input of closed connections. */
const SETTLE_MS = 1500;

/** Returns the attacks whose names match. */
export function selectAttacks(pattern: RegExp): Attack[] {
  const attacks = [...inputAttacks(), ...memoryAttacks(), ...storedDataAttacks()];
  return attacks.filter(({ name }) => pattern.test(name));
}

/**
 * Runs one attack at a time, so that a long turn has one cause. After a failure, the next attack runs against new
 * servers. Returns the longest turn.
 *
 * @param options.seed if it is set, the attacks run in a random order until the time is over; otherwise each runs once
 * @throws Error with all attacks under which a server broke a rule of `AttackedEnsemble`, or a well-behaved client
 *   lost service.
 */
export async function runSingleAttacks(
  attacks: readonly Attack[],
  options: AbuseOptions & { readonly seed?: number },
): Promise<Turn> {
  const failures: string[] = [];
  let longest = NO_TURN;
  let firstLogs: string | undefined;
  let run: SetupRun | undefined;
  const stop = async () => {
    await run?.stop();
    run = undefined;
  };
  const runAttack = async (attack: Attack) => {
    if (run?.setup !== setupOf(attack)) await stop();
    run ??= await SetupRun.start(setupOf(attack), options);
    try {
      return await run.attack(attack);
    } catch (error) {
      if (failures.length === 0) firstLogs = run.ensemble.logs;
      await stop();
      throw error;
    }
  };
  const { seed, seconds } = options;
  const ordered =
    seed === undefined
      ? SETUPS.flatMap((setup) => attacks.filter((attack) => setupOf(attack) === setup))
      : inRandomOrder(attacks, new SeededRandom(seed), performance.now() + 1000 * seconds);
  for (const attack of ordered) {
    const startMs = performance.now();
    try {
      const turn = await untilConclusive(options, () => runAttack(attack));
      longest = longerTurn(longest, turn);
      const tookSeconds = ((performance.now() - startMs) / 1000).toFixed(1);
      options.onProgress(`${attack.name}: ${tookSeconds} s, longest turn ${describeTurn(turn, attack.name)}`);
    } catch (error) {
      failures.push(`${attack.name}: ${(error as Error).message}`);
      options.onProgress(`FAILED ${failures.at(-1)}`);
    }
  }
  await stop();
  if (failures.length > 0) throw new Error([firstLogs ?? [], failures].flat().join("\n"));
  return longest;
}

/** Yields every attack before it repeats one. */
function* inRandomOrder(attacks: readonly Attack[], random: SeededRandom, endMs: number): Generator<Attack> {
  const remaining: Attack[] = [];
  do {
    if (remaining.length === 0) remaining.push(...attacks);
    yield* remaining.splice(random.int(remaining.length), 1);
  } while (performance.now() < endMs);
}

const setupOf = (attack: Attack): Setup => attack.setup ?? "plain";

/** The servers of one setup, and their well-behaved clients. */
class SetupRun {
  readonly setup: Setup;
  readonly ensemble: AttackedEnsemble;
  readonly #establishedMs = performance.now() + ESTABLISHED_MS;
  readonly #session: CheckingClient;
  readonly #clientRounds: (() => Promise<void>)[];

  private constructor(setup: Setup, ensemble: AttackedEnsemble, session: CheckingClient, deadlineMs: number) {
    this.setup = setup;
    this.ensemble = ensemble;
    this.#session = session;
    const clients = wellBehavedClients(session, ensemble.target, deadlineMs);
    this.#clientRounds = clients.map((client) => () => runClientRound(client, deadlineMs));
  }

  static async start(setup: Setup, options: AbuseOptions): Promise<SetupRun> {
    const settings = setup === "TLS and ioThreads" ? { ioThreads: 1 } : {};
    const ensemble = await AttackedEnsemble.start(
      { ...options, limitBytes: POD.limitBytes },
      { tls: setup !== "plain", settings, heapMb: POD.heapMb },
    );
    try {
      const session = await CheckingClient.connect({ port: ensemble.target.port });
      await createAttackedNodes(session);
      const run = new SetupRun(setup, ensemble, session, options.deadlineMs);
      // The first requests load code, which is not the work of an attack.
      await Promise.all(run.#clientRounds.map((round) => round()));
      return run;
    } catch (error) {
      await ensemble.stop();
      throw error;
    }
  }

  async attack({ name, holdMs, sharesAddress, hasLongRequests = false, round }: Attack): Promise<Turn> {
    const { ensemble } = this;
    ensemble.allowsLongRequests = hasLongRequests;
    const addresses = sharesAddress ? ["127.0.0.1"] : ADDRESSES;
    const attacker = new Attacker(ensemble.target, addresses, (step) => ensemble.attribute(`${name}: ${step}`));
    if (sharesAddress) await sleep(Math.max(0, this.#establishedMs - performance.now()));
    ensemble.attribute(name);
    try {
      await ensemble.supervise(async () => {
        await round(attacker);
        await sleep(100);
        await ensemble.untilIdle(holdMs);
        attacker.endRound();
        await ensemble.untilIdle(SETTLE_MS);
      }, this.#clientRounds);
    } finally {
      attacker.endRound();
    }
    if (attacker.connections === 0) throw new Error("the attack never reached the server");
    ensemble.purge();
    return ensemble.takeLongestTurn();
  }

  async stop(): Promise<void> {
    this.#session.destroy();
    await this.ensemble.stop();
  }
}
