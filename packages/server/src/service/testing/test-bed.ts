/**
 * A whole server on virtual time: its disk and network are in memory, its clock moves when the test says so, and its
 * log lines are kept. Nothing here waits for real time, and one test's run is like the next.
 */

import {
  type CollectedLogs,
  collectLogs,
  LifeClock,
  MemoryDisk,
  MemoryNetwork,
  SeededRandom,
  VirtualClock,
} from "@vivarium/core/runtime";
import { type HelloOptions, RawClient } from "@vivarium/test-support";
import { parseConfig } from "../../config/index.ts";
import { type RunningServer, started } from "../running-server.ts";
import { portsOf } from "../server-ports.ts";
import { StandaloneServer } from "../standalone-server.ts";

export const SERVER_ADDRESS = "10.0.0.1";
export const CLIENT_ADDRESS = "10.0.0.9";
const PORT = 2181;

export type Settings = Readonly<Record<string, string | number | boolean>>;

interface MoreOptions {
  /** The text of the JAAS file. */
  readonly jaas?: string;
  /** Whether its start waits for files of the real disk. */
  readonly readsFiles?: boolean;
}

export class TestBed {
  readonly clock = new VirtualClock();
  readonly disk = new MemoryDisk({ clock: this.clock, random: new SeededRandom(1) });
  network = new MemoryNetwork({ clock: this.clock });
  /** What the server believes to hold, and to be allowed to. */
  readonly memory = {
    totalBytes: 1e9,
    heapBytes: 1e9,
    resident: 0,
    residentBytes: () => this.memory.resident,
    addressSpaceLeftBytes: () => Infinity,
  };
  readonly logs: CollectedLogs = collectLogs();
  settings: Settings;
  readonly #more: MoreOptions;
  #running: RunningServer | null = null;
  #life = new LifeClock(this.clock);

  constructor(settings: Settings = {}, more: MoreOptions = {}) {
    this.settings = settings;
    this.#more = more;
  }

  static async start(settings: Settings = {}, more: MoreOptions = {}): Promise<TestBed> {
    const bed = new TestBed(settings, more);
    await bed.start();
    return bed;
  }

  async start(): Promise<void> {
    const running = started(new StandaloneServer(this.#options()));
    this.#running = await (this.#more.readsFiles ? this.until(running) : this.clock.runUntil(running));
  }

  #options() {
    const settings = {
      tickTime: 1000,
      dataDir: "/data",
      clientPort: PORT,
      clientPortAddress: SERVER_ADDRESS,
      preAllocSize: 0,
      "4lw.commands.whitelist": "*",
      ...this.settings,
    };
    const overrides = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }));
    this.#life = new LifeClock(this.clock);
    const ports = portsOf({
      clock: this.#life,
      disk: this.disk,
      network: this.network.host(SERVER_ADDRESS),
      random: new SeededRandom(2),
      memory: this.memory,
    });
    const { jaas: text } = this.#more;
    const jaas = text === undefined ? undefined : { file: "/jaas.conf", text };
    return { config: parseConfig({ overrides, jaas }).config, logger: this.logs.logger, ports };
  }

  get running(): RunningServer {
    if (this.#running === null) throw new Error("the server of this test is not running");
    return this.#running;
  }

  get server(): RunningServer["server"] {
    return this.running.server;
  }

  async stop(): Promise<void> {
    await this.clock.runUntil(this.running.stop());
    this.#running = null;
  }

  /** The server throws when it has looked at its clock so many times. */
  plantFault(looks: number): void {
    this.#life.looksToFault = looks;
  }

  /** From now on whatever the server does between two looks at its clock takes so long. */
  slowDown(lookMs: number): void {
    this.#life.lookMs = lookMs;
  }

  /** SIGKILL: nothing is flushed, closed or said. */
  kill(): void {
    this.#life.isOver = true;
    this.network.reset(SERVER_ADDRESS);
    this.network = new MemoryNetwork({ clock: this.clock });
    this.disk.kill();
    this.#running = null;
  }

  /** As `kill`, and what was not synced may be lost. */
  powerFailure(): void {
    this.kill();
    this.disk.crash();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Lets everything happen that is due now. */
  settle = (): Promise<void> => this.clock.run(0);

  /** Lets the server work until that is done which takes real time: a file is read, a signature checked. */
  async until<T>(result: Promise<T>): Promise<T> {
    let isDone = false;
    const done = () => (isDone = true);
    result.then(done, done);
    while (!isDone) {
      await new Promise(setImmediate);
      await this.settle();
    }
    return result;
  }

  /** A connection that has said nothing yet. */
  async connect(address = CLIENT_ADDRESS): Promise<RawClient> {
    const connection = this.network.host(address).connect({ host: SERVER_ADDRESS, port: PORT });
    const client = new RawClient(connection, this.settle);
    await this.settle();
    return client;
  }

  /** A connection with a session. */
  async client(options: HelloOptions & { address?: string } = {}): Promise<RawClient> {
    const { address, ...hello } = options;
    const client = await this.connect(address);
    await client.hello(hello);
    if (client.greeting === undefined) throw new Error("the server refused the connection");
    return client;
  }

  /** The whole answer to a four-letter word. */
  async word(word: string, address?: string): Promise<string> {
    const client = await this.connect(address);
    client.sendBytes(word);
    await this.settle();
    return client.text;
  }

  /** The messages logged at this level so far. */
  said(level: "error" | "warn" | "info" | "debug"): string[] {
    return this.logs.records.filter((record) => record.level === level).map((record) => record.message);
  }
}
