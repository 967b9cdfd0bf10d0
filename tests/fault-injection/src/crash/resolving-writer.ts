import { setTimeout as delay } from "node:timers/promises";
import {
  ConnectionLossError,
  CreateMode,
  type CreateResult,
  connect,
  NodeExistsError,
  type Stat,
  type ZooKeeper,
} from "@vivarium/client";
import type { SeededRandom } from "@vivarium/core/runtime";
import { checkWriteRecords, type FinalState, type WriteRecord } from "./check-write-records.ts";

/** The number of calls that a writer keeps in flight at full speed. */
const WINDOW = 16;
/** The pause between two writes of a writer that is not at full speed. */
const SLOW_PAUSE_MS = 10;
const READ_BATCH = 500;
const SEQUENCE_DIGITS = 10;
const KINDS: readonly WriteRecord["kind"][] = [
  "create",
  "create",
  "create",
  "set",
  "set",
  "multi",
  "multi",
  "conflict",
];
const SEQUENTIAL = { mode: CreateMode.PERSISTENT_SEQUENTIAL };

/**
 * One session of `@vivarium/client` that pipelines non-idempotent writes and never retries them. It creates sequential
 * children of its root and sets the root's data, so the final tree shows which writes were applied, and how often.
 */
export class ResolvingWriter {
  readonly records: WriteRecord[] = [];
  /** If false, the writer sends one write at a time, which keeps the tree small. */
  isAtFullSpeed = false;
  readonly #root: string;
  readonly #random: SeededRandom;
  readonly #zk: ZooKeeper;
  readonly #pending = new Set<WriteRecord>();
  #acknowledged = 0;
  #isStopped = false;

  private constructor(zk: ZooKeeper, root: string, random: SeededRandom) {
    this.#zk = zk;
    this.#root = root;
    this.#random = random;
  }

  /** Connects with the client's default options for reconnection and resolution, and creates the root. */
  static async create(connectString: string, root: string, random: SeededRandom): Promise<ResolvingWriter> {
    let writer: ResolvingWriter | undefined;
    const zk = await connect(connectString, {
      renewSession: false,
      onSessionEvent: ({ type }) => {
        if (type === "suspended" && writer !== undefined) writer.#markInterrupted();
      },
    });
    writer = new ResolvingWriter(zk, root, random);
    await zk.create(root).catch(async (error) => {
      await zk.close();
      throw error;
    });
    return writer;
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Writes until `stop` is called and every write has ended. Rejects with any error that a write should not get. */
  async run(): Promise<void> {
    await Promise.all(Array.from({ length: WINDOW }, (_, lane) => this.#runLane(lane)));
  }

  stop(): void {
    this.#isStopped = true;
  }

  close(): Promise<void> {
    this.stop();
    return this.#zk.close();
  }

  /**
   * Compares every outcome with the final tree.
   *
   * @returns The number of interrupted writes that were applied.
   * @throws InvariantViolation
   */
  async check(): Promise<number> {
    return checkWriteRecords(this.#root, this.records, await this.#readFinalState());
  }

  #markInterrupted(): void {
    for (const record of this.#pending) record.isInterrupted = true;
  }

  async #runLane(lane: number): Promise<void> {
    while (!this.#isStopped) {
      // A write that is made while disconnected is only queued, and must not count as interrupted.
      const mayWrite = this.#zk.state !== "suspended" && (this.isAtFullSpeed || lane === 0);
      if (mayWrite) await (this.#random.int(16) === 0 ? this.#read() : this.#write());
      if (!mayWrite || !this.isAtFullSpeed) await delay(SLOW_PAUSE_MS);
    }
  }

  /** Reads are part of the load because a read in flight restricts which writes the client may resend. */
  async #read(): Promise<void> {
    await this.#zk.getData(this.#root).catch((error) => {
      if (!(error instanceof ConnectionLossError)) throw error;
    });
  }

  async #write(): Promise<void> {
    const kind = KINDS[this.#random.int(KINDS.length)] as WriteRecord["kind"];
    const record: WriteRecord = { kind, data: `${this.records.length}`, isInterrupted: false, outcome: "unknown" };
    this.records.push(record);
    this.#pending.add(record);
    try {
      Object.assign(record, await this.#send(record), { outcome: "applied" });
      this.#acknowledged++;
    } catch (error) {
      if (error instanceof ConnectionLossError) record.outcome = error.mayHaveHappened ? "unknown" : "notApplied";
      else if (error instanceof NodeExistsError && kind === "conflict") record.outcome = "notApplied";
      else throw error;
    } finally {
      this.#pending.delete(record);
    }
  }

  async #send({ kind, data }: WriteRecord): Promise<{ created?: CreateResult; set?: Stat }> {
    const zk = this.#zk;
    const root = this.#root;
    if (kind === "create") return { created: await zk.create(`${root}/n-`, data, SEQUENTIAL) };
    if (kind === "set") return { set: await zk.setData(root, data) };
    if (kind === "conflict") return { created: await zk.create(root, data) };
    const [created, set] = await zk.multi().create(`${root}/n-`, data, SEQUENTIAL).setData(root, data).commit();
    return { created, set };
  }

  async #readFinalState(): Promise<FinalState> {
    const read = async (path: string) => {
      const { data, stat } = await this.#zk.getData(path);
      return { path, data: Buffer.from(data ?? []).toString(), stat };
    };
    await this.#zk.sync();
    const root = await read(this.#root);
    // No child is ever deleted, so their names are consecutive.
    const paths = Array.from(
      { length: root.stat.numChildren },
      (_, sequence) => `${this.#root}/n-${String(sequence).padStart(SEQUENCE_DIGITS, "0")}`,
    );
    const children = [];
    for (let first = 0; first < paths.length; first += READ_BATCH)
      children.push(...(await Promise.all(paths.slice(first, first + READ_BATCH).map(read))));
    return { root, children };
  }
}
