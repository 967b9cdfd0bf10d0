import { strict as assert } from "node:assert";
import type { Notification, QuorumPacket, Role } from "@vivarium/core/protocol";
import type { Link } from "../link-io.ts";
import { Checker } from "./checker.ts";
import { versioned } from "./membership-of.ts";
import { SeededRng } from "./seeded-rng.ts";
import { type Message, type TestEnvironment, TestServer } from "./server.ts";

export interface StateMachineFuzzerOptions {
  readonly seed: number;
  readonly voters?: number;
  readonly observers?: number;
  /** Whether followers serve the observers. Default: the leader serves them. */
  readonly observerMasters?: boolean;
  /** The number of events in the fault phase. */
  readonly steps?: number;
  /** Whether to run random reconfigurations. Default false. */
  readonly changes?: boolean;
  readonly trace?: (line: string) => void;
}

interface Connection {
  readonly link: Link;
  readonly leader: number;
  readonly learner: number;
  readonly up: QuorumPacket[];
  readonly down: Message[];
}

const STEPS = 1500;
const REPAIR_STEPS = 20_000;

/**
 * Runs the ZAB state machines of several servers, without a tree, storage or sockets. A seeded scheduler picks each
 * event: a message delivery, a disk operation, a client write or a crash. The first phase injects faults and checks
 * safety. The second restarts all servers, which must converge on one history.
 */
export class StateMachineFuzzer implements TestEnvironment {
  nowMs = 0;
  readonly checker = new Checker();
  readonly servers = new Map<number, TestServer>();
  readonly #random: SeededRng;
  readonly #options: StateMachineFuzzerOptions;
  readonly #connections = new Map<Link, Connection>();
  /** Pending disconnect events that a server has not received yet. */
  #closing: (() => void)[] = [];
  readonly #notifications = new Map<string, Notification[]>();
  #nextLink = 1;
  #writes = 0;
  #injectsFaults = true;

  constructor(options: StateMachineFuzzerOptions) {
    this.#options = options;
    this.#random = new SeededRng(options.seed);
    const voters = Array.from({ length: options.voters ?? 3 }, (_, index) => index + 1);
    const observers = Array.from({ length: options.observers ?? 0 }, (_, index) => voters.length + index + 1);
    const membership = versioned(voters, 0, observers);
    const mayChange = options.changes ?? false;
    const commitLogCount = this.#random.pick([1, 2, 4, 500]);
    const { observerMasters = false } = options;
    const sharedOptions = { membership, mayChange, world: this, commitLogCount, observerMasters };
    for (const id of [...voters, ...observers]) this.servers.set(id, new TestServer({ id, ...sharedOptions }));
  }

  #server(id: number): TestServer {
    return this.servers.get(id) as TestServer;
  }

  trace(id: number, text: string): void {
    this.#options.trace?.(`${this.nowMs} ${id}: ${text}`);
  }

  notify(from: number, { to, notification }: { to: number; notification: Notification }): void {
    if (this.#injectsFaults && this.#random.chance(0.1)) return;
    const key = `${from}>${to}`;
    const waiting = this.#notifications.get(key) ?? [];
    this.#notifications.set(key, [...waiting.slice(-1), notification]);
  }

  connect(from: number, to: number, role: Role): boolean {
    const link = this.#nextLink++;
    this.#connections.set(link, { link, leader: to, learner: from, up: [], down: [] });
    const isAccepted = this.#server(to).accept(link, role);
    if (!isAccepted) this.#connections.delete(link);
    return isAccepted;
  }

  toLearner(_leader: number, link: Link, message: Message): void {
    this.#connections.get(link)?.down.push(message);
  }

  toLeader(learner: number, packet: QuorumPacket): void {
    for (const connection of this.#connections.values()) {
      if (connection.learner === learner) connection.up.push(packet);
    }
  }

  /** Closes a link and drops its messages in flight. Each end is notified in a separate later event. */
  closeLink(link: Link): void {
    const connection = this.#connections.get(link);
    if (connection === undefined) return;
    this.#connections.delete(link);
    const { term } = this.#server(connection.leader);
    const learner = this.#server(connection.learner).learner;
    this.#closing.push(() => {
      const server = this.#server(connection.leader);
      if (server.term === term) server.learnersStep({ type: "disconnected", link });
    });
    this.#closing.push(() => {
      const server = this.#server(connection.learner);
      if (server.learner === learner) server.learnerStep({ type: "disconnected" });
    });
  }

  closeAllLinks(id: number): void {
    for (const { link, leader, learner } of [...this.#connections.values()]) {
      if (leader === id || learner === id) this.closeLink(link);
    }
  }

  run(): void {
    for (const server of this.servers.values()) server.start();
    const steps = this.#options.steps ?? STEPS;
    for (let step = 0; step < steps; step++) this.#runEvent();
    this.#injectsFaults = false;
    for (const server of this.servers.values()) if (!server.isUp) server.start();
    for (let step = 0; step < REPAIR_STEPS; step++) {
      if (step % 50 === 0 && this.#converged()) return;
      this.#runEvent();
    }
    const states = [...this.servers.values()].map(({ id, state, tree }) => `${id} ${state} ${tree.length}`);
    assert.fail(`no agreement after repair: ${states.join(", ")}; ${this.checker.committed.length} committed`);
  }

  #converged(): boolean {
    const servers = [...this.servers.values()];
    const { length } = this.checker.committed;
    return (
      servers.filter(({ state }) => state === "leading").length === 1 &&
      servers.every(({ state, tree }) => (state === "leading" || state === "serving") && tree.length === length)
    );
  }

  #runEvent(): void {
    const random = this.#random;
    if (this.#injectsFaults && random.chance(0.02)) this.#fault();
    else if (random.chance(0.15) && this.#injectsFaults) this.#write();
    else if (this.#options.changes && this.#injectsFaults && random.chance(0.05)) this.#reconfigure();
    else if (random.chance(0.02)) random.pick([...this.servers.values()]).snapshot();
    const choices = this.#runnableEvents();
    if (choices.length > 0 && !random.chance(this.#injectsFaults ? 0.03 : 0.003)) random.pick(choices)();
    else this.#advanceClock();
  }

  #write(): void {
    for (const server of this.servers.values()) if (server.isUp) server.propose(`write ${this.#writes++}`);
  }

  #reconfigure(): void {
    const ids = [...this.servers.keys()];
    const voters = ids.filter(() => this.#random.chance(0.5));
    const observers = ids.filter((id) => !voters.includes(id) && this.#random.chance(0.3));
    if (voters.length === 0) return;
    const successor = this.#random.chance(0.3) ? this.#random.pick(voters) : undefined;
    for (const server of this.servers.values()) server.reconfigure(voters, observers, successor);
  }

  #fault(): void {
    const random = this.#random;
    const server = random.pick([...this.servers.values()]);
    if (!server.isUp) {
      this.trace(server.id, "starts");
      server.start();
    } else if (random.chance(0.5)) {
      this.trace(server.id, "crashes");
      server.crash();
    } else if (this.#connections.size > 0) {
      this.closeLink(random.pick([...this.#connections.keys()]));
    }
  }

  /** The events that can run without advancing the clock. */
  #runnableEvents(): (() => void)[] {
    const choices: (() => void)[] = [];
    for (const { link, leader, learner, up, down } of this.#connections.values()) {
      if (up.length > 0) {
        choices.push(() =>
          this.#server(leader).learnersStep({ type: "packet", link, packet: up.shift() as QuorumPacket }),
        );
      }
      if (down.length > 0) choices.push(() => this.#server(learner).receive(down.shift() as Message));
    }
    for (const server of this.servers.values()) {
      if (!server.isUp) continue;
      const { diskWork } = server;
      if (diskWork.length > 0) choices.push(() => diskWork.splice(this.#random.below(diskWork.length), 1)[0]?.());
      if (server.applyLag > 0) choices.push(() => server.apply());
    }
    for (const [key, notifications] of this.#notifications)
      if (notifications.length > 0) choices.push(() => this.#deliverNotification(key, notifications));
    if (this.#closing.length > 0) choices.push(() => this.#closing.shift()?.());
    return choices;
  }

  #deliverNotification(key: string, notifications: Notification[]): void {
    const [from, to] = key.split(">").map(Number) as [number, number];
    const notification = notifications.shift() as Notification;
    if (this.#server(to).isUp) this.#server(to).receiveNotification(from, notification);
  }

  #advanceClock(): void {
    const due = [...this.servers.values()].reduce((a, b) => (b.deadlineMs < a.deadlineMs ? b : a));
    if (due.deadlineMs === Number.POSITIVE_INFINITY) return;
    this.nowMs = Math.max(this.nowMs, due.deadlineMs);
    due.tick();
  }
}
