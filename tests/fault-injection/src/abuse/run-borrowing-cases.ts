/** Tests that clients which have borrowed the tree's memory take no server above its limit, and cause no election. */
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createSecureContext } from "node:tls";
import { ErrorCode } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { create, watchAll } from "@vivarium/test-support";
import { CheckingClient } from "@vivarium/test-support/processes";
import { certificates } from "../fuzz/certificates.ts";
import {
  type AbuseOptions,
  AttackedEnsemble,
  longerTurn,
  NO_TURN,
  type Turn,
  untilConclusive,
} from "./attacked-ensemble.ts";
import { Attacker, connectFrame, frame, type Target, times, untilEvent } from "./attacker.ts";
import { createAttackedNodes } from "./memory-attacks.ts";
import { megabytes, metricsOf } from "./server-memory.ts";
import { runClientRound, wellBehavedClients } from "./well-behaved-clients.ts";

/** The idle clients send no pings. */
const SESSION_MS = 600_000;
/** One batch of writes. Half of its bytes get their own allocations in the tree, and half share chunks. */
const VALUES = [...times(10, () => new Uint8Array(100_000)), ...times(250, () => new Uint8Array(4000))];
const BATCH_BYTES = 2_000_000;
/** The share of a server's memory budget that its clients take. */
const USED_SHARE = 0.75;
/** The default of `bufferMemoryLimit`. */
const FLOOR_SHARE = 0.15;
/** How often half of the clients are replaced. */
const CHURN_ROUNDS = 4;
const secureContext = createSecureContext(certificates("bob"));

/** Each connects a few clients. TLS makes many small allocations, and a partial frame makes one that is large. */
const BORROWERS: Readonly<Record<string, (attacker: Attacker) => Promise<unknown>[]>> = {
  "idle TLS clients": (attacker) =>
    times(50, () => {
      const socket = connectTls({
        secureContext,
        socket: attacker.send(attacker.target.securePort),
        servername: "localhost",
      });
      socket.on("error", () => {}).write(connectFrame(0n, SESSION_MS));
      return untilEvent(socket, "data");
    }),
  "partial frames": (attacker) =>
    times(4, () =>
      untilEvent(attacker.send(attacker.target.port, connectFrame(0n, SESSION_MS), PARTIAL).resume(), "data"),
    ),
};
const PARTIAL = frame(watchAll(["/".repeat(1_000_000)])).subarray(0, -1);

const CASES: Readonly<Record<string, (run: CaseRun) => Promise<void>>> = {
  async "borrow and leave beside a tree of half its limit"(run) {
    const treeBytes = (await run.borrowableBytes(run.ensemble.target)) / 2;
    await run.growTree(treeBytes);
    (await run.borrow(run.ensemble.target)).endRound();
    await run.growTree(treeBytes / 4);
  },
  async "hold a follower's memory while the tree grows to its limit"(run) {
    await run.borrow(run.ensemble.followerTarget);
    await run.fillTree();
  },
  async "replace each other on a follower, and then the tree grows to its limit"(run) {
    await run.churn(await run.borrow(run.ensemble.followerTarget));
    await run.fillTree();
  },
  async "have held the memory of a follower that takes a SNAP"(run) {
    const { follower, followerTarget } = run.ensemble;
    await run.borrow(followerTarget);
    follower.signal("SIGSTOP");
    await run.fillTree();
    await run.untilMetric(run.ensemble.target, "synced_followers", (count) => count === 1);
    follower.signal("SIGCONT");
    await run.untilMetric(run.ensemble.target, "synced_followers", (count) => count === 2);
  },
};

/** @throws Error with all cases in which a server broke a rule of `AttackedEnsemble`, or a well-behaved client lost service */
export async function runBorrowingCases(options: AbuseOptions): Promise<Turn> {
  const failures: string[] = [];
  let longest = NO_TURN;
  for (const [borrowers, connect] of Object.entries(BORROWERS)) {
    for (const [action, steps] of Object.entries(CASES)) {
      const name = `${borrowers} ${action}`;
      try {
        longest = longerTurn(longest, await untilConclusive(options, () => runCase({ name, connect, steps }, options)));
      } catch (error) {
        failures.push(`${name}: ${(error as Error).message}`);
        options.onProgress(`FAILED ${failures.at(-1)}`);
      }
    }
  }
  if (failures.length > 0) throw new Error(failures.join("\n"));
  return longest;
}

interface Case {
  readonly name: string;
  readonly connect: (typeof BORROWERS)[string];
  readonly steps: (typeof CASES)[string];
}

async function runCase({ name, connect, steps }: Case, options: AbuseOptions): Promise<Turn> {
  const { limitBytes, deadlineMs, onProgress } = options;
  const settings = { maxClientCnxns: 0, maxSessionTimeout: SESSION_MS, forceSnapshotSync: "true" };
  // As in a container, of which `memoryLimit` is 90% and the heap half.
  const heapMb = Math.round(limitBytes / 0.9 / 2 / 2 ** 20);
  const ensemble = await AttackedEnsemble.start(options, { tls: true, settings, heapMb });
  let run: CaseRun | undefined;
  try {
    const client = await CheckingClient.connect({ port: ensemble.target.port });
    run = new CaseRun({ ensemble, client, connect, options });
    await createAttackedNodes(client);
    const clients = wellBehavedClients(client, ensemble.target, deadlineMs);
    ensemble.attribute(name);
    await ensemble.supervise(
      () => steps(run as CaseRun),
      clients.map((each) => () => runClientRound(each, deadlineMs)),
    );
    onProgress(`${name}: ${run.clients} clients, peak ${ensemble.peakResidentBytes().map(megabytes).join(", ")}`);
    return ensemble.takeLongestTurn();
  } finally {
    run?.stop();
    await ensemble.stop();
  }
}

class CaseRun {
  readonly ensemble: AttackedEnsemble;
  readonly #client: CheckingClient;
  readonly #connect: Case["connect"];
  readonly #options: AbuseOptions;
  #attacker: Attacker | undefined;
  #nodes = 0;

  constructor(parts: {
    ensemble: AttackedEnsemble;
    client: CheckingClient;
    connect: Case["connect"];
    options: AbuseOptions;
  }) {
    this.ensemble = parts.ensemble;
    this.#client = parts.client;
    this.#connect = parts.connect;
    this.#options = parts.options;
  }

  get clients(): number {
    return this.#attacker?.connections ?? 0;
  }

  /** Connects clients until they have most of the server's memory budget, which must include borrowed memory. */
  async borrow(target: Target): Promise<Attacker> {
    const attacker = new Attacker(
      target,
      times(30, (i) => `127.0.2.${i + 1}`),
    );
    this.#attacker = attacker;
    const wantedBytes = USED_SHARE * (await this.#metric(target, "memory_budget_limit_bytes"));
    if (wantedBytes < FLOOR_SHARE * this.#options.limitBytes)
      throw new Error("the memory budget has borrowed too little");
    await this.#connectUntil(attacker, wantedBytes);
    return attacker;
  }

  /** Replaces random clients. Those that the server disconnects later then leave only small gaps in the allocator's memory. */
  async churn(attacker: Attacker): Promise<void> {
    const { target } = attacker;
    const random = new SeededRandom(1);
    const usedBytes = await this.#metric(target, "memory_budget_clients_bytes");
    for (let round = 0; round < CHURN_ROUNDS; round++) {
      attacker.closeSome(() => random.int(2) === 0);
      await this.untilMetric(target, "memory_budget_clients_bytes", (bytes) => bytes < 0.75 * usedBytes);
      await this.#connectUntil(attacker, usedBytes);
    }
  }

  async #connectUntil(attacker: Attacker, wantedBytes: number): Promise<void> {
    const { target } = attacker;
    while ((await this.#metric(target, "memory_budget_clients_bytes")) < wantedBytes) {
      await Promise.all(this.#connect(attacker));
      if ((await this.#metric(target, "memory_budget_clients_shed_count")) > 0)
        throw new Error(`a client was disconnected when ${attacker.connections} had connected`);
    }
  }

  async borrowableBytes(target: Target): Promise<number> {
    return (await this.#metric(target, "memory_budget_limit_bytes")) - FLOOR_SHARE * this.#options.limitBytes;
  }

  async growTree(addedBytes: number): Promise<void> {
    for (let bytes = 0; bytes < addedBytes; bytes += BATCH_BYTES) {
      if (!(await this.#addNodes())) throw new Error(`a write was refused after ${megabytes(bytes)}`);
    }
  }

  async fillTree(): Promise<void> {
    while (await this.#addNodes());
  }

  /** Returns false if the server has no memory for them. */
  async #addNodes(): Promise<boolean> {
    const replies = await Promise.all(
      VALUES.map((data) => this.#client.send(create(`/fill-${this.#nodes++}`, { data }))),
    );
    const refusal = replies.find(({ err }) => err !== ErrorCode.OK);
    if (refusal === undefined || refusal.err === ErrorCode.QUOTAEXCEEDED) return refusal === undefined;
    throw new Error(`a write failed with error ${refusal.err}`);
  }

  async untilMetric(target: Target, name: string, isReached: (value: number) => boolean): Promise<void> {
    const endMs = performance.now() + this.#options.deadlineMs;
    while (!isReached(await this.#metric(target, name))) {
      if (performance.now() > endMs) throw new Error(`${name} did not change within ${this.#options.deadlineMs} ms`);
      await sleep(200);
    }
  }

  async #metric({ port }: Target, name: string): Promise<number> {
    const lines = (await metricsOf(port, this.#options.deadlineMs)).split("\n");
    const value = lines.find((line) => line.startsWith(`zk_${name}\t`))?.split("\t")[1];
    if (value === undefined) throw new Error(`mntr does not report ${name}`);
    return Number(value);
  }

  stop(): void {
    this.#attacker?.endRound();
    this.#client.destroy();
  }
}
