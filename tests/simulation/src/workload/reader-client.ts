import { NoNodeError, NotReadOnlyError, type Stat, ZooKeeper } from "@vivarium/client";
import { text } from "../checkers/committed-txn.ts";
import { violation } from "../checkers/violation.ts";
import { Machine } from "../environment/machine.ts";
import type { Rng } from "../environment/rng.ts";
import type { ClientIdentity, WorkloadClient, WorkloadOptions } from "./workload.ts";

/** A node that is never created. */
const MISSING_PATH = "/absent";

/**
 * A read-only client, which also accepts a server without a quorum. Such a server may return stale or uncommitted data,
 * so the other checkers do not apply. This client checks that the data was written at some point and that writes are
 * rejected. After the faults end, it must return to a server with a quorum automatically.
 */
export class ReaderClient implements WorkloadClient {
  readonly machine: Machine;
  readonly prepared = false;
  /**
   * The session id reported to the fault injector. It is always 0, so that the duplicateSession fault skips this
   * client.
   */
  readonly sessionId = 0n;
  finished = false;
  readonly #options: ClientIdentity & WorkloadOptions;
  readonly #rng: Rng;
  #zk: ZooKeeper | null = null;
  #isFinishing = false;
  #starts = 0;
  /** The number of session events so far. */
  #events = 0;

  constructor(options: ClientIdentity & WorkloadOptions) {
    const { sim, name, address, clockRate } = options;
    this.#options = options;
    this.#rng = sim.rng("modes");
    this.machine = new Machine(sim, { name, address, clockRate });
  }

  get name(): string {
    return this.machine.name;
  }

  start(): void {
    const { sim, connectString, onUncaughtError } = this.#options;
    const { sessionTimeoutMs } = this.#options.swarm;
    this.machine.boot();
    const zk = new ZooKeeper(connectString, {
      readOnly: true,
      renewSession: true,
      sessionTimeoutMs,
      requestTimeoutMs: sessionTimeoutMs,
      ...this.#options.detectors.ofClient(this.name),
      backoff: { maxMs: 2000 },
      clock: this.machine.clock,
      network: this.machine.network,
      random: sim.stream("programs").fork(`${this.name}.${++this.#starts}`),
      onSessionEvent: ({ type }) => {
        this.#events++;
        sim.trace.add(this.name, "session", type);
      },
    });
    this.#zk = zk;
    this.#read(zk).catch((error) => onUncaughtError(error, this.name));
  }

  kill(): void {
    this.#zk = null;
    this.machine.kill();
  }

  prepare(): void {}

  finish(): void {
    this.#isFinishing = true;
  }

  async close(): Promise<void> {
    await this.#zk?.close();
  }

  async #read(zk: ZooKeeper): Promise<void> {
    while (!this.finished) {
      await this.#readOne(zk);
      await this.#probeWrite(zk);
      if (this.#isFinishing && zk.state === "connected")
        this.finished = (await resultOf(zk.sync("/").then(() => true))) ?? false;
      await this.#sleep(this.#rng.waitMs(this.#options.swarm.thinkMs));
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.machine.clock.setTimer(ms, resolve));
  }

  async #readOne(zk: ZooKeeper): Promise<void> {
    const names = (await resultOf(zk.getChildren("/")))?.children ?? [];
    if (names.length === 0) return;
    const path = `/${this.#rng.pick(names)}`;
    const result = await resultOf(zk.getData(path));
    if (result !== undefined) this.#checkRead(path, result);
  }

  #checkRead(path: string, { data, stat }: { data: Uint8Array | null; stat: Stat }): void {
    const { committedHistory } = this.#options;
    if (stat.mzxid === 0) return;
    const value = text(data);
    const effects = committedHistory.seen(stat.mzxid)?.effects ?? [];
    if (effects.some((effect) => effect.kind !== "delete" && effect.path === path && effect.data === value)) return;
    const message = `${this.name} read "${value.slice(0, 60)}" at ${path}, which was not written at 0x${stat.mzxid.toString(16)}`;
    committedHistory.report(violation("read-only clients read data that was written", message, this.name, path));
  }

  /** Writes to a missing node. A server with a quorum must return NoNode, and one without must return NotReadOnly. */
  async #probeWrite(zk: ZooKeeper): Promise<void> {
    const { state } = zk;
    const events = this.#events;
    const error = await zk.setData(MISSING_PATH, "").then(
      () => null,
      (reason: unknown) => reason,
    );
    if (this.#events !== events) return;
    const isWrong = state === "readOnly" ? error instanceof NoNodeError : error instanceof NotReadOnlyError;
    if (error !== null && !isWrong) return;
    const message = `${this.name} is ${state}, and a write of ${MISSING_PATH} is answered with ${error ?? "success"}`;
    this.#options.committedHistory.report(violation("a server accepts writes only with a quorum", message, this.name));
  }
}

/** Returns undefined if the call fails. */
function resultOf<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch(() => undefined);
}
