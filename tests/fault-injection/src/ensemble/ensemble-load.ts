/**
 * Writers who remember what was acknowledged, on whatever servers of an ensemble there are. When one is lost they go on at
 * another, and find there what their operations explain; in the end all servers show one and the same tree.
 */
import assert from "node:assert/strict";
import { OpCode, PathRequest } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { Caller, ConnectionLost } from "../caller.ts";
import { checkFilesAlone, stopCleanly } from "../crash/files-alone.ts";
import { type Observation, observe, type SeenNode } from "../crash/observation.ts";
import { BrokenPromise } from "../crash/reconcile.ts";
import { Writer } from "../crash/writer.ts";
import type { ServerProcess } from "../server-process.ts";
import { FLOOD_PATH, Flood } from "./flood.ts";
import { Pulse } from "./pulse.ts";

const WRITERS = 3;
const RETRY_MS = 5;
/** Longest time that nobody may be able to write. */
const GAP_DEADLINE_MS = 60_000;
const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

export interface FinishingServer {
  readonly id: number;
  /** Where it serves clients now. */
  readonly port: number;
  readonly dataDir: string;
  readonly process: ServerProcess | null;
}

export class EnsembleLoad {
  /** Writes only when a trial asks it to. */
  readonly flood = new Flood();
  readonly #ports: () => readonly number[];
  readonly #writers: Writer[] = [];
  readonly #pulse: Pulse;
  #isOver = false;

  /** @param ports where clients may be served just now, asked at each connection */
  constructor(ports: () => readonly number[]) {
    this.#ports = ports;
    this.#pulse = new Pulse(ports);
  }

  /** Makes each writer's part of the tree. */
  async prepare(random: SeededRandom): Promise<void> {
    const client = await Caller.connect({ port: this.#ports()[0] ?? 0 });
    for (let i = 0; i < WRITERS; i++) {
      this.#writers.push(await Writer.create(client, `/w${i}`, random.fork(`writer ${i}`)));
    }
    await this.flood.prepare(client);
    client.destroy();
  }

  /** Writes until it is to rest. @throws BrokenPromise */
  async run(): Promise<void> {
    await Promise.all([this.#pulse.run(), ...this.#writers.map((writer, index) => this.#keepWriting(writer, index))]);
  }

  /** Writes at one server after the other, and looks at each what has become of what was asked for before. */
  async #keepWriting(writer: Writer, index: number): Promise<void> {
    for (let turn = index; !this.#isOver; turn++) {
      const ports = this.#ports();
      const port = ports[turn % ports.length] ?? 0;
      try {
        await writer.recover(port);
        await writer.write(port);
      } catch (error) {
        if (!(error instanceof ConnectionLost)) throw error;
      }
      await delay(RETRY_MS);
    }
  }

  /** When the last write was acknowledged. */
  get lastMs(): number {
    return this.#pulse.lastMs;
  }

  /** Resolves when the next write is acknowledged, with its time. @throws BrokenPromise when that takes too long */
  async next(after: string): Promise<number> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      const broken = new BrokenPromise(`no write for ${GAP_DEADLINE_MS} ms after ${after}`);
      timer = setTimeout(() => reject(broken), GAP_DEADLINE_MS);
    });
    return Promise.race([this.#pulse.next(), late]).finally(() => clearTimeout(timer));
  }

  /** Lets all requests be answered, and asks for nothing more. @throws BrokenPromise when some never are */
  async rest(): Promise<void> {
    for (const writer of this.#writers) writer.rest();
    const deadline = performance.now() + GAP_DEADLINE_MS;
    while (!this.#writers.every((writer) => writer.isIdle)) {
      if (performance.now() > deadline) throw new BrokenPromise("requests were never answered");
      await delay(RETRY_MS);
    }
    this.end();
  }

  end(): void {
    this.#isOver = true;
    this.#pulse.stop();
    for (const writer of this.#writers) writer.disconnect();
  }

  /** Writes acknowledged, and what became of those that were in doubt. */
  get counts(): { acknowledged: number; inDoubt: number; carriedOut: number } {
    const sum = (value: (writer: Writer) => number) =>
      this.#writers.reduce((total, writer) => total + value(writer), 0);
    return {
      acknowledged: sum((writer) => writer.acknowledged),
      inDoubt: sum((writer) => writer.doubts.total),
      carriedOut: sum((writer) => writer.doubts.carriedOut),
    };
  }

  /**
   * The end of a trial. All servers must serve the acknowledged history. Then they are stopped, and the files of each
   * alone must recover the same tree.
   *
   * @returns how many znodes all of them have
   * @throws BrokenPromise
   */
  async finish(servers: readonly FinishingServer[]): Promise<number> {
    const trees = await Promise.all(servers.map(({ port }) => this.#treeAt(port)));
    const [expected = new Map<string, SeenNode>()] = trees;
    for (const writer of this.#writers) {
      writer.reconcile(new Map([...expected].filter(([path]) => `${path}/`.startsWith(`${writer.root}/`))));
    }
    this.flood.check(expected);
    for (const [index, { id }] of servers.entries()) checkSame(`server ${id}`, trees[index], expected);
    await Promise.all(servers.map(({ id, process }) => stopCleanly(`server ${id}`, process)));
    for (const { id, dataDir } of servers) {
      const compare = async (port: number) => checkSame("the recovered tree", await this.#treeAt(port), expected);
      await checkFilesAlone({ name: `server ${id}`, dataDir, compare });
    }
    return expected.size;
  }

  async #treeAt(port: number) {
    const client = await Caller.connect({ port });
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
    throw new BrokenPromise(`${name} differs from the acknowledged history: ${(error as Error).message}`);
  }
}
