/**
 * A client that is content to read, also from a server without a quorum. What it is told there may be old, and may never
 * be committed, so the other checkers cannot judge it; but it must have been written, and nothing can be written there.
 * When all is well again it is at a server with a quorum without having been told to.
 */
import { NoNodeError, NotReadOnlyError, type Stat, ZooKeeper } from "@vivarium/client";
import { text } from "../checkers/committed.ts";
import { violation } from "../checkers/violation.ts";
import type { Dice } from "../world/dice.ts";
import { Machine } from "../world/machine.ts";
import type { ClientPlace, WorkloadOptions, WorldClient } from "./workload.ts";

/** Nobody makes it. */
const NOBODY = "/nobody";

export class ReaderClient implements WorldClient {
  readonly machine: Machine;
  readonly prepared = false;
  /** Nobody speaks for its sessions but itself. */
  readonly sessionId = 0n;
  finished = false;
  readonly #options: ClientPlace & WorkloadOptions;
  readonly #dice: Dice;
  #zk: ZooKeeper | null = null;
  #isFinishing = false;
  #lives = 0;
  /** Of its sessions. */
  #events = 0;

  constructor(options: ClientPlace & WorkloadOptions) {
    const { world, name, address, clockRate } = options;
    this.#options = options;
    this.#dice = world.dice("modes");
    this.machine = new Machine(world, { name, address, clockRate });
  }

  get name(): string {
    return this.machine.name;
  }

  start(): void {
    const { world, connectString, threw } = this.#options;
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
      random: world.stream("programs").fork(`${this.name}.${++this.#lives}`),
      onSessionEvent: ({ type }) => {
        this.#events++;
        world.trace.add(this.name, "session", type);
      },
    });
    this.#zk = zk;
    this.#read(zk).catch((error) => threw(error, this.name));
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
      await this.#writeNothing(zk);
      if (this.#isFinishing && zk.state === "connected")
        this.finished = (await answerOf(zk.sync("/").then(() => true))) ?? false;
      await this.#sleep(this.#dice.waitMs(this.#options.swarm.thinkMs));
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.machine.clock.setTimer(ms, resolve));
  }

  async #readOne(zk: ZooKeeper): Promise<void> {
    const names = (await answerOf(zk.getChildren("/")))?.children ?? [];
    if (names.length === 0) return;
    const path = `/${this.#dice.pick(names)}`;
    const found = await answerOf(zk.getData(path));
    if (found !== undefined) this.#judge(path, found);
  }

  #judge(path: string, { data, stat }: { data: Uint8Array | null; stat: Stat }): void {
    const { truth } = this.#options;
    if (stat.mzxid === 0) return;
    const value = text(data);
    const effects = truth.seen(stat.mzxid)?.effects ?? [];
    if (effects.some((effect) => effect.kind !== "delete" && effect.path === path && effect.data === value)) return;
    const what = `${this.name} reads "${value.slice(0, 60)}" at ${path}, which nobody wrote at 0x${stat.mzxid.toString(16)}`;
    truth.report(violation("readers are told what was written", what, this.name, path));
  }

  /** With a quorum there is no such node; without one nobody even looks. */
  async #writeNothing(zk: ZooKeeper): Promise<void> {
    const { state } = zk;
    const events = this.#events;
    const error = await zk.setData(NOBODY, "").then(
      () => null,
      (reason: unknown) => reason,
    );
    if (this.#events !== events) return;
    const isWrong = state === "readOnly" ? error instanceof NoNodeError : error instanceof NotReadOnlyError;
    if (error !== null && !isWrong) return;
    const what = `${this.name} is ${state}, and a write of ${NOBODY} is answered with ${error ?? "success"}`;
    this.#options.truth.report(violation("a server writes if it has a quorum", what, this.name));
  }
}

/** Undefined when there is none, or a refusal. */
function answerOf<T>(answer: Promise<T>): Promise<T | undefined> {
  return answer.catch(() => undefined);
}
