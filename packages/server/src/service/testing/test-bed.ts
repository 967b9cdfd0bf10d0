import {
  type CollectedLogs,
  collectLogs,
  KillableClock,
  MemoryDisk,
  MemoryNetwork,
  SeededRandom,
  VirtualClock,
} from "@vivarium/core/runtime";
import { type HandshakeOptions, RawClient } from "@vivarium/test-support";
import { parseConfig } from "../../config/index.ts";
import { answerFourLetterWord } from "../../four-letter-words/index.ts";
import { type RunningServer, startOrCleanUp } from "../running-server.ts";
import { createEnvironment } from "../server-environment.ts";
import { StandaloneServer } from "../standalone-server.ts";

const SERVER_ADDRESS = "10.0.0.1";
export const CLIENT_ADDRESS = "10.0.0.9";
const PORT = 2181;

export type Settings = Readonly<Record<string, string | number | boolean>>;

interface TestBedOptions {
  /** The text of the JAAS file. */
  readonly jaas?: string;
  /** Whether startup waits for real I/O, such as reading files from the real disk. */
  readonly readsFiles?: boolean;
}

/**
 * A complete standalone server for deterministic tests. Its disk and network are in memory, the test advances its
 * virtual clock, and its log records are collected.
 */
export class TestBed {
  readonly clock = new VirtualClock();
  readonly disk = new MemoryDisk({ clock: this.clock, random: new SeededRandom(1) });
  network = new MemoryNetwork({ clock: this.clock });
  /** The fake memory gauge. Tests set the usage and the limits. */
  readonly memory = {
    totalBytes: 1e9,
    heapBytes: 1e9,
    resident: 0,
    residentBytes: () => this.memory.resident,
    addressSpaceLeftBytes: () => Infinity,
  };
  readonly logs: CollectedLogs = collectLogs();
  settings: Settings;
  readonly #bedOptions: TestBedOptions;
  #running: RunningServer | null = null;
  #serverClock = new KillableClock(this.clock);

  constructor(settings: Settings = {}, bedOptions: TestBedOptions = {}) {
    this.settings = settings;
    this.#bedOptions = bedOptions;
  }

  static async start(settings: Settings = {}, bedOptions: TestBedOptions = {}): Promise<TestBed> {
    const bed = new TestBed(settings, bedOptions);
    await bed.start();
    return bed;
  }

  async start(): Promise<void> {
    const running = startOrCleanUp(new StandaloneServer(this.#serverOptions()));
    this.#running = await (this.#bedOptions.readsFiles ? this.until(running) : this.clock.runUntil(running));
  }

  #serverOptions() {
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
    this.#serverClock = new KillableClock(this.clock);
    const environment = createEnvironment({
      clock: this.#serverClock,
      disk: this.disk,
      network: this.network.host(SERVER_ADDRESS),
      random: new SeededRandom(2),
      memory: this.memory,
    });
    const { jaas: text } = this.#bedOptions;
    const jaas = text === undefined ? undefined : { file: "/jaas.conf", text };
    return {
      config: parseConfig({ overrides, jaas }).config,
      logger: this.logs.logger,
      environment,
      answerFourLetterWord,
    };
  }

  get running(): RunningServer {
    if (this.#running === null) throw new Error("the server of this test is not running");
    return this.#running;
  }

  get server(): RunningServer["server"] {
    return this.running.server;
  }

  async stop(): Promise<void> {
    const stopping = this.running.stop();
    await (this.#bedOptions.readsFiles ? this.until(stopping) : this.clock.runUntil(stopping));
    this.#running = null;
  }

  /** Makes the server throw after it has read its clock this many times. */
  injectFault(clockReads: number): void {
    this.#serverClock.readsUntilFault = clockReads;
  }

  /** Simulates a slow CPU: from now on each clock read advances the time by this many milliseconds. */
  slowDown(msPerClockRead: number): void {
    this.#serverClock.advancePerReadMs = msPerClockRead;
  }

  /** Simulates SIGKILL: nothing is flushed, closed or logged. */
  kill(): void {
    this.#serverClock.kill();
    this.network.reset(SERVER_ADDRESS);
    this.network = new MemoryNetwork({ clock: this.clock });
    this.disk.kill();
    this.#running = null;
  }

  /** Like `kill`, but data that was not fsynced may be lost. */
  powerFailure(): void {
    this.kill();
    this.disk.crash();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Runs everything that is due, without advancing the clock. */
  settle = (): Promise<void> => this.clock.run(0);

  /**
   * Runs the server until `result` settles. Use it for work that takes real time, such as file reads or signature
   * checks.
   */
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

  /** Opens a connection without sending anything. */
  async connect(address = CLIENT_ADDRESS): Promise<RawClient> {
    const connection = this.network.host(address).connect({ host: SERVER_ADDRESS, port: PORT });
    const client = new RawClient(connection, this.settle);
    await this.settle();
    return client;
  }

  /** Opens a connection and establishes a session. */
  async client(options: HandshakeOptions & { address?: string } = {}): Promise<RawClient> {
    const { address, ...connectOptions } = options;
    const client = await this.connect(address);
    await client.handshake(connectOptions);
    if (client.connectResponse === undefined) throw new Error("the server refused the connection");
    return client;
  }

  /** Sends a four-letter word and returns the complete response. */
  async fourLetterWord(fourLetterWord: string, address?: string): Promise<string> {
    const client = await this.connect(address);
    client.sendBytes(fourLetterWord);
    await this.settle();
    return client.text;
  }

  /** The messages logged at this level so far. */
  logged(level: "error" | "warn" | "info" | "debug"): string[] {
    return this.logs.records.filter((record) => record.level === level).map((record) => record.message);
  }
}
