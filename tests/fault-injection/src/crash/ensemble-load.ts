import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { OpCode, PathRequest } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { CheckingClient, ConnectionLost, type ServerProcess } from "@vivarium/test-support/processes";
import { countWrites, createWriters, type WriteCounts } from "../crash/harness.ts";
import { type Observation, type ObservedNode, observe } from "../crash/observation.ts";
import { InvariantViolation } from "../crash/reconcile.ts";
import type { Writer } from "../crash/writer.ts";
import { AvailabilityProbe } from "./availability-probe.ts";
import { FLOOD_PATH, Flood } from "./flood.ts";
import { checkStandaloneRecovery, stopCleanly } from "./standalone-recovery.ts";

const RETRY_MS = 5;
/** The longest allowed period without a successful write. */
const GAP_DEADLINE_MS = 60_000;

export interface ServerToVerify {
  readonly id: number;
  /** The current client port. */
  readonly port: number;
  readonly dataDir: string;
  /** Default: `dataDir`. */
  readonly dataLogDir?: string;
  readonly process: ServerProcess | null;
}

/**
 * The workload of the ensemble crash tests. Writers record acknowledged operations. After a connection loss, they move
 * to another server and check its tree against their history. At the end, all servers must have the same tree.
 */
export class EnsembleLoad {
  /** An additional writer that sends pipelined writes at full speed. It runs only when the test starts it. */
  readonly flood = new Flood();
  readonly #ports: () => readonly number[];
  readonly #writers: Writer[] = [];
  readonly #probe: AvailabilityProbe;
  #isDone = false;

  /** @param ports Returns the current client ports. It is called before each connection attempt. */
  constructor(ports: () => readonly number[]) {
    this.#ports = ports;
    this.#probe = new AvailabilityProbe(ports);
  }

  /** Creates each writer's subtree. */
  async prepare(random: SeededRandom): Promise<void> {
    const client = await CheckingClient.connect({ port: this.#ports()[0] ?? 0 });
    this.#writers.push(...(await createWriters(client, random)));
    await this.flood.prepare(client);
    client.destroy();
  }

  /**
   * Writes until `drain` or `end` is called.
   *
   * @param retryMs The pause before a client reconnects. The default is short enough to measure outages.
   * @throws InvariantViolation
   */
  async run(retryMs?: number): Promise<void> {
    await Promise.all([
      this.#probe.run(retryMs),
      ...this.#writers.map((writer, index) => this.#keepWriting(writer, index, retryMs)),
    ]);
  }

  /** Writes to each server in rotation, resolving the in-doubt operations after every reconnect. */
  async #keepWriting(writer: Writer, index: number, retryMs = RETRY_MS): Promise<void> {
    for (let iteration = index; !this.#isDone; iteration++) {
      const ports = this.#ports();
      const port = ports[iteration % ports.length] ?? 0;
      try {
        await writer.recover(port);
        await writer.write(port);
      } catch (error) {
        if (!(error instanceof ConnectionLost)) throw error;
      }
      await delay(retryMs);
    }
  }

  /**
   * Injects a fault, waits until writes succeed again, and returns the longest gap between two of them in milliseconds.
   *
   * @throws InvariantViolation if no write succeeds within the deadline.
   */
  async measureOutage(description: string, injectFault: () => Promise<void>): Promise<number> {
    const { outages } = this.#probe;
    if (!outages.hasStarted) await this.waitForNextAck("the start");
    outages.reset();
    await injectFault();
    await this.waitForNextAck(description);
    return outages.longestGapMs;
  }

  /**
   * Resolves when a write that is sent after this call has been acknowledged.
   *
   * @throws InvariantViolation if no write succeeds within the deadline.
   */
  async waitForNextAck(after: string): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      const violation = new InvariantViolation(`no write for ${GAP_DEADLINE_MS} ms after ${after}`);
      timer = setTimeout(() => reject(violation), GAP_DEADLINE_MS);
    });
    return Promise.race([this.#probe.waitForNextAck(), timeout]).finally(() => clearTimeout(timer));
  }

  /**
   * Stops sending requests and waits for the outstanding replies.
   *
   * @throws InvariantViolation if they do not arrive within the deadline.
   */
  async drain(): Promise<void> {
    for (const writer of this.#writers) writer.drain();
    await this.#waitUntilIdle();
    this.end();
  }

  async #waitUntilIdle(): Promise<void> {
    const deadline = performance.now() + GAP_DEADLINE_MS;
    while (!this.#writers.every((writer) => writer.isIdle)) {
      if (performance.now() > deadline) throw new InvariantViolation("some requests never received a reply");
      await delay(RETRY_MS);
    }
  }

  /** Stops the pipelined writers from sending. The availability probe continues. */
  pauseWriters(): void {
    for (const writer of this.#writers) writer.allow(0);
  }

  resumeWriters(): void {
    for (const writer of this.#writers) writer.allow(Number.POSITIVE_INFINITY);
  }

  /**
   * Checks that all servers serve the acknowledged history. The writers must be paused.
   *
   * @throws InvariantViolation, or ConnectionLost if a server is unavailable.
   */
  async check(servers: readonly ServerToVerify[]): Promise<void> {
    await this.#waitUntilIdle();
    const trees = await Promise.all(servers.map(({ port }) => this.#treeAt(port)));
    // The probe is still writing, and checks its znode itself.
    for (const tree of trees) tree.delete("/pulse");
    this.#compare(servers, trees);
  }

  end(): void {
    this.#isDone = true;
    this.#probe.stop();
    for (const writer of this.#writers) writer.disconnect();
  }

  get counts(): WriteCounts {
    return countWrites(this.#writers);
  }

  /**
   * The final check. All servers must serve the acknowledged history. They are then stopped, and a standalone server
   * started on each data directory must have the same tree.
   *
   * @returns The number of znodes in the tree.
   * @throws InvariantViolation
   */
  async finish(servers: readonly ServerToVerify[]): Promise<number> {
    const expected = this.#compare(servers, await Promise.all(servers.map(({ port }) => this.#treeAt(port))));
    await Promise.all(servers.map(({ id, process }) => stopCleanly(`server ${id}`, process)));
    for (const { id, dataDir, dataLogDir } of servers) {
      const compare = async (port: number) => checkSame("the recovered tree", await this.#treeAt(port), expected);
      await checkStandaloneRecovery({ name: `server ${id}`, dataDir, dataLogDir, compare });
    }
    return expected.size;
  }

  /** Compares the trees with the history and with each other, and returns one of them. */
  #compare(servers: readonly ServerToVerify[], trees: readonly Observation[]): Observation {
    const [expected = new Map<string, ObservedNode>()] = trees;
    for (const writer of this.#writers) {
      writer.reconcile(new Map([...expected].filter(([path]) => `${path}/`.startsWith(`${writer.root}/`))));
    }
    this.flood.check(expected);
    for (const [index, { id }] of servers.entries()) checkSame(`server ${id}`, trees[index], expected);
    return expected;
  }

  async #treeAt(port: number) {
    const client = await CheckingClient.connect({ port });
    await client.request(OpCode.sync, PathRequest, { path: "/" });
    const parts = await Promise.all(
      ["/pulse", FLOOD_PATH, ...this.#writers.map(({ root }) => root)].map((root) => observe(client, root)),
    );
    client.destroy();
    return new Map(parts.flatMap((part) => [...part]));
  }
}

function checkSame(name: string, actual: Observation | undefined, expected: Observation): void {
  try {
    assert.deepEqual(actual, expected);
  } catch (error) {
    throw new InvariantViolation(`${name} differs from the acknowledged history: ${(error as Error).message}`);
  }
}
