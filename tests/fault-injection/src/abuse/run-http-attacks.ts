import { setTimeout as sleep } from "node:timers/promises";
import { Perms } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { auth, create, setACL } from "@vivarium/test-support";
import { CheckingClient, type Settings } from "@vivarium/test-support/processes";
import {
  type AbuseOptions,
  AttackedEnsemble,
  describeTurn,
  longerTurn,
  NO_TURN,
  type Turn,
  untilConclusive,
} from "./attacked-ensemble.ts";
import { HttpAttack } from "./http-attack.ts";
import { drawShape, type Restrictions, type Shape, WRITABLE_NODE } from "./http-grammar.ts";
import { megabytes, metricsOf } from "./server-memory.ts";
import { SocketOpener } from "./socket-opener.ts";
import {
  expectOk,
  GOOD_BYTES,
  LARGE_BYTES,
  LARGE_NODE,
  runClientRound,
  wellBehavedClients,
} from "./well-behaved-clients.ts";

const HEAP_MB = 128;
const BUDGET_BYTES = 32 << 20;
/** The most memory that a connection may hold beyond what the server has charged to its memory budget. */
const CONNECTION_BYTES = 256 << 10;
/** A smaller change of live memory may be compiled code, a cache or a request of a well-behaved client. */
const NOISE_BYTES = 1 << 20;
const SHAPES_PER_ROUND = 24;
const ROUNDS_PER_FLOOD = 4;
/** The longest life of a server. A shorter run divides its time among the four kinds of server. */
const SERVER_SECONDS = 60;

interface Effort {
  readonly connections: number;
  readonly bytesPerConnection: number;
  /** The longest wait for the connections to send. They block when the server stops reading. */
  readonly sendMs: number;
}

const PROBE: Effort = { connections: 1, bytesPerConnection: 300_000, sendMs: 1000 };
/** It has more connections than the admin and metrics ports admit. */
const FLOOD: Effort = { connections: 300, bytesPerConnection: 50_000, sendMs: 2000 };
/** It tells a suspect from noise. */
const RETRY: Effort = { connections: 4, bytesPerConnection: 300_000, sendMs: 2000 };
const FULL: Effort = { connections: 120, bytesPerConnection: 1_000_000, sendMs: 15_000 };

export interface HttpAbuseOptions extends AbuseOptions {
  readonly seed: number;
  readonly restrictions: Restrictions;
}

/**
 * Attacks the HTTP ports of leaders that have a small heap, with connections that are generated from a grammar. Returns
 * the longest turn.
 *
 * @throws Error with the seed and the shape if a server breaks a rule of `AttackedEnsemble`, if connections hold more
 *   than a fixed amount of uncharged memory, or if a well-behaved client gets an error or times out.
 */
export async function runHttpAttacks(options: HttpAbuseOptions): Promise<Turn> {
  const { seconds, seed } = options;
  const endMs = performance.now() + 1000 * seconds;
  const opener = new SocketOpener();
  let longest = NO_TURN;
  try {
    for (let index = 0; index < 4 || performance.now() < endMs; index++) {
      const random = new SeededRandom(seed).fork(`server ${index}`);
      const kind = { tls: index % 2 === 1, auth: index % 4 >= 2 };
      const { tls, auth } = drawShape(random, { ...kind, ...options.restrictions });
      const draw = () => drawShape(random, { ...options.restrictions, tls, auth });
      const { summary, turn } = await untilConclusive(options, async () => {
        const ensemble = await AttackedEnsemble.start(options, { tls, settings: settingsOf(auth), heapMb: HEAP_MB });
        const run = new ServerRun(ensemble, opener, options);
        const summary = await run.attack(draw, 1000 * Math.min(SERVER_SECONDS, seconds / 4));
        return { summary, turn: ensemble.takeLongestTurn() };
      });
      longest = longerTurn(longest, turn);
      options.onProgress(`tls ${tls}, auth ${auth}: ${summary}, longest turn ${describeTurn(turn)}`);
    }
    return longest;
  } finally {
    opener.close();
  }
}

interface Memory {
  /** The heap and all buffers, after a garbage collection. */
  readonly liveBytes: number;
  readonly chargedBytes: number;
}

const unchargedGrowth = (before: Memory, after: Memory): number =>
  after.liveBytes - before.liveBytes - Math.max(0, after.chargedBytes - before.chargedBytes);

/** One ensemble, its well-behaved clients, and the attacks on its leader. */
class ServerRun {
  readonly #ensemble: AttackedEnsemble;
  readonly #opener: SocketOpener;
  readonly #options: HttpAbuseOptions;
  /** The attacks that started last, which a failure is attributed to. */
  #attacks: readonly HttpAttack[] = [];
  #finished: AbortSignal | undefined;

  constructor(ensemble: AttackedEnsemble, opener: SocketOpener, options: HttpAbuseOptions) {
    this.#ensemble = ensemble;
    this.#opener = opener;
    this.#options = options;
  }

  /** Attacks the leader for this long, and then stops the servers. Returns a summary. */
  async attack(draw: () => Shape, durationMs: number): Promise<string> {
    const { deadlineMs, seed } = this.#options;
    const ensemble = this.#ensemble;
    let session: CheckingClient | undefined;
    try {
      session = await CheckingClient.connect({ port: ensemble.target.port });
      await createNodes(session);
      const clients = wellBehavedClients(session, ensemble.target, deadlineMs);
      const rounds = clients.map((client) => () => runClientRound(client, deadlineMs));
      await Promise.all(rounds.map((round) => round()));
      const summary = await ensemble.supervise((finished) => {
        this.#finished = finished;
        return this.#runRounds(draw, durationMs);
      }, rounds);
      const peak = megabytes(Math.max(...ensemble.peakResidentBytes()));
      const longestMs = Math.round(Math.max(...clients.map(({ longestMs }) => longestMs)));
      return `${summary}, peak ${peak}, longest wait of a client ${longestMs} ms`;
    } catch (error) {
      const shapes = this.#attacks.map(({ shape }) => `--shape '${JSON.stringify(shape)}'`);
      const lines = [ensemble.logs, `--seed ${seed}`, ...shapes, (error as Error).message];
      throw new Error(lines.join("\n"), { cause: error });
    } finally {
      for (const attack of this.#attacks) attack.close();
      session?.destroy();
      await ensemble.stop();
    }
  }

  async #runRounds(draw: () => Shape, durationMs: number): Promise<string> {
    const endMs = performance.now() + durationMs;
    let [rounds, floods, suspects] = [0, 0, 0];
    do {
      for (const shape of await this.#findSuspects(Array.from({ length: SHAPES_PER_ROUND }, draw))) {
        if (!(await this.#isSuspect(shape, RETRY))) continue;
        suspects++;
        await this.#checkBound(shape);
      }
      if (rounds++ % ROUNDS_PER_FLOOD !== 0) continue;
      floods++;
      const shape = draw();
      if (await this.#isSuspect(shape, FLOOD)) await this.#checkBound(shape);
    } while (performance.now() < endMs);
    return `${rounds * SHAPES_PER_ROUND} shapes, ${suspects} suspects, ${floods} floods`;
  }

  /** Sends the shapes at once, on one connection each. Returns those whose closing frees much uncharged memory. */
  async #findSuspects(shapes: readonly Shape[]): Promise<Shape[]> {
    const idle = await this.#measure();
    let held = await this.#send(shapes, PROBE);
    const suspects: Shape[] = [];
    for (const attack of this.#attacks.toSorted((a, b) => b.sentBytes - a.sentBytes)) {
      attack.close();
      // Charges do not count here, because a high estimate for one connection would hide another.
      if (held.liveBytes - idle.liveBytes < 2 * NOISE_BYTES) continue;
      const rest = await this.#measure();
      if (unchargedGrowth(rest, held) > NOISE_BYTES) suspects.push(attack.shape);
      held = rest;
    }
    return suspects;
  }

  /** Returns whether the connections seem to hold too much. A charge can change while it is measured. */
  async #isSuspect(shape: Shape, effort: Effort): Promise<boolean> {
    const { idle, held } = await this.#repeat(shape, effort);
    return unchargedGrowth(idle, held) > NOISE_BYTES + effort.connections * CONNECTION_BYTES;
  }

  /** @throws Error if the connections hold more than their fixed amount, besides the budget and what it has borrowed. */
  async #checkBound(shape: Shape): Promise<void> {
    const { idle, held } = await this.#repeat(shape, FULL);
    const heldBytes = held.liveBytes - idle.liveBytes;
    const allowedBytes = Math.max(BUDGET_BYTES, held.chargedBytes) + FULL.connections * CONNECTION_BYTES;
    if (heldBytes <= allowedBytes) return;
    throw new Error(
      `${FULL.connections} connections hold ${megabytes(heldBytes)}, of which the server has charged ` +
        `${megabytes(held.chargedBytes)} to its memory budget; expected at most ${megabytes(allowedBytes)}`,
    );
  }

  async #repeat(shape: Shape, effort: Effort): Promise<{ idle: Memory; held: Memory }> {
    const idle = await this.#measure();
    const held = await this.#send([shape], effort);
    for (const attack of this.#attacks) attack.close();
    return { idle, held };
  }

  /** Starts an attack for each shape, and returns the server's memory while it holds their connections. */
  async #send(shapes: readonly Shape[], { sendMs, ...effort }: Effort): Promise<Memory> {
    this.#finished?.throwIfAborted();
    const { port, method, route } = shapes[0] as Shape;
    const what = shapes.length > 1 ? `${shapes.length} shapes at once` : `${method} ${route} on the ${port} port`;
    this.#ensemble.attribute(`generated HTTP requests: ${what}`);
    this.#attacks = shapes.map((shape, i) => {
      const addresses = [1, 2, 3].map((host) => `127.1.${i}.${host}`);
      const port = this.#ensemble.target[`${shape.port}Port`];
      return new HttpAttack(shape, { ...effort, opener: this.#opener, port, addresses });
    });
    await Promise.race([Promise.all(this.#attacks.map(({ sent }) => sent)), sleep(sendMs, null, { ref: false })]);
    // The kernel has taken the input, but the server may not have read it yet.
    let held = await this.#measure();
    for (const untilMs = performance.now() + sendMs; performance.now() < untilMs;) {
      await sleep(100);
      const previous = held;
      held = await this.#measure();
      if (held.liveBytes - previous.liveBytes < NOISE_BYTES) break;
    }
    return held;
  }

  async #measure(): Promise<Memory> {
    const { deadlineMs } = this.#options;
    const metrics = await metricsOf(this.#ensemble.target.port, deadlineMs);
    const charges = [...metrics.matchAll(/^zk_memory_budget_(?!limit)\w+_bytes\t(\d+)$/gm)];
    if (charges.length === 0) throw new Error(`mntr does not report the use of the memory budget: ${metrics}`);
    const liveBytes = await this.#ensemble.liveBytes();
    return { liveBytes, chargedBytes: charges.reduce((sum, [, bytes]) => sum + Number(bytes), 0) };
  }
}

function settingsOf(requiresAuth: boolean): Settings {
  return {
    bufferMemoryLimit: BUDGET_BYTES,
    preAllocSize: 0,
    forceSync: "no",
    "ssl.clientAuth": "none",
    "admin.needClientAuth": "false",
    ...(requiresAuth && { "enforce.auth.enabled": "true", "enforce.auth.schemes": "digest" }),
  };
}

/** The ACLs keep generated requests from deleting these znodes or adding others. */
async function createNodes(session: CheckingClient): Promise<void> {
  const allow = (perms: number) => [{ perms, id: { scheme: "world", id: "anyone" } }];
  const requests = [
    auth("digest", "alice:secret"),
    create("/good", { data: new Uint8Array(GOOD_BYTES) }),
    create("/abuse"),
    create(LARGE_NODE, { data: new Uint8Array(LARGE_BYTES), acl: allow(Perms.READ) }),
    create(WRITABLE_NODE, { acl: allow(Perms.READ | Perms.WRITE) }),
    setACL("/abuse", allow(Perms.READ)),
  ];
  for (const request of requests) await expectOk(session, request);
}
