import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { Perms } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { auth, create, setACL } from "@vivarium/test-support";
import { CheckingClient, freePort, ServerProcess, type Settings } from "@vivarium/test-support/processes";
import { stores } from "../fuzz/certificates.ts";
import { LARGE_BYTES, LARGE_NODE, type Target } from "./attacks.ts";
import { HttpAttack } from "./http-attack.ts";
import { drawShape, type Restrictions, type Shape, WRITABLE_NODE } from "./http-grammar.ts";
import { checkPeakMemory, megabytes, metricsOf } from "./server-memory.ts";
import { SocketOpener } from "./socket-opener.ts";
import { expectOk, GOOD_BYTES, runClientRound, wellBehavedClients } from "./well-behaved-clients.ts";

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

export interface HttpAbuseOptions {
  readonly seconds: number;
  readonly seed: number;
  readonly restrictions: Restrictions;
  readonly limitBytes: number;
  /** A well-behaved client that waits longer than this has lost service. */
  readonly deadlineMs: number;
  onProgress?(line: string): void;
}

/**
 * Attacks the HTTP ports of servers that have a small heap, with connections that are generated from a grammar.
 *
 * @throws Error with the seed and the shape if a server exits, logs an error or exceeds `memoryLimit`, if connections
 *   hold more than a fixed amount of uncharged memory, or if a well-behaved client gets an error or times out.
 */
export async function runHttpAbuseTest(options: HttpAbuseOptions): Promise<void> {
  const { seconds, seed } = options;
  const endMs = performance.now() + 1000 * seconds;
  const opener = new SocketOpener();
  try {
    for (let index = 0; index < 4 || performance.now() < endMs; index++) {
      const random = new SeededRandom(seed).fork(`server ${index}`);
      const kind = { tls: index % 2 === 1, auth: index % 4 >= 2 };
      const { tls, auth } = drawShape(random, { ...kind, ...options.restrictions });
      const ports = { adminPort: await freePort(), metricsPort: await freePort(), gatewayPort: await freePort() };
      const run = new ServerRun({ port: await freePort(), ...ports, tls, auth }, opener, options);
      const draw = () => drawShape(random, { ...options.restrictions, tls, auth });
      await run.attack(draw, 1000 * Math.min(SERVER_SECONDS, seconds / 4));
    }
  } finally {
    opener.close();
  }
}

type HttpTarget = Required<Target> & { readonly auth: boolean };

interface Memory {
  /** The heap and all buffers, after a garbage collection. */
  readonly liveBytes: number;
  readonly chargedBytes: number;
}

const unchargedGrowth = (before: Memory, after: Memory): number =>
  after.liveBytes - before.liveBytes - Math.max(0, after.chargedBytes - before.chargedBytes);

/** One server, its well-behaved clients, and the attacks on it. */
class ServerRun {
  readonly #target: HttpTarget;
  readonly #opener: SocketOpener;
  readonly #options: HttpAbuseOptions;
  readonly #dataDir = mkdtempSync(join(tmpdir(), "vivarium-http-abuse-"));
  readonly #reports = new EventEmitter();
  readonly #server: ServerProcess;
  /** The attacks that started last, which a failure is attributed to. */
  #attacks: readonly HttpAttack[] = [];
  #loggedError: string | undefined;
  #isOver = false;

  constructor(target: HttpTarget, opener: SocketOpener, options: HttpAbuseOptions) {
    this.#target = target;
    this.#opener = opener;
    this.#options = options;
    const nodeOptions = process.env["NODE_OPTIONS"] ?? "";
    process.env["NODE_OPTIONS"] = `${nodeOptions} --max-old-space-size=${HEAP_MB}`;
    this.#server = new ServerProcess({
      port: target.port,
      dataDir: this.#dataDir,
      settings: settingsOf(target, options),
      preload: new URL("./report-live-memory.js", import.meta.url),
      onLine: (line) => {
        if (line.startsWith("live memory: ")) this.#reports.emit("live", Number(line.split(": ")[1]));
        else if (/ ERROR |FATAL/.test(line)) this.#loggedError ??= line;
      },
    });
    process.env["NODE_OPTIONS"] = nodeOptions;
  }

  /** Attacks the server for this long, and then stops it. */
  async attack(draw: () => Shape, durationMs: number): Promise<void> {
    const { deadlineMs, limitBytes, seed, onProgress } = this.#options;
    let session: CheckingClient | undefined;
    try {
      await this.#server.waitForOutput("gateway: listening");
      await this.#server.waitUntilServing();
      session = await CheckingClient.connect({ port: this.#target.port });
      await createNodes(session);
      const clients = wellBehavedClients(session, this.#target, deadlineMs);
      const rounds = clients.map((client) => () => runClientRound(client, deadlineMs));
      for (const round of rounds) await round();
      const loops = [...rounds, () => sleep(100, this.#checkServer())].map(async (round) => {
        while (!this.#isOver) await round();
      });
      const attacking = this.#runRounds(draw, durationMs).finally(() => (this.#isOver = true));
      const [summary] = await Promise.all([attacking, ...loops]);
      this.#checkServer();
      const peak = megabytes(checkPeakMemory(this.#server, limitBytes));
      const longestMs = Math.round(Math.max(...clients.map(({ longestMs }) => longestMs)));
      const { tls, auth } = this.#target;
      onProgress?.(`tls ${tls}, auth ${auth}: ${summary}, peak ${peak}, longest wait of a client ${longestMs} ms`);
    } catch (error) {
      const shapes = this.#attacks.map(({ shape }) => `--shape '${JSON.stringify(shape)}'`);
      this.#isOver = true;
      // A client can notice a crash before the server's last output has arrived.
      await sleep(1000);
      const log = this.#server.output.replaceAll(/^live memory: .*\n/gm, "").slice(-3000);
      const lines = [(error as Error).message, this.#loggedError ?? [], `--seed ${seed}`, shapes, "server log:", log];
      throw new Error(lines.flat().join("\n"), { cause: error });
    } finally {
      for (const attack of this.#attacks) attack.close();
      session?.destroy();
      await this.#server.kill();
      rmSync(this.#dataDir, { recursive: true, force: true });
    }
  }

  #checkServer(): void {
    if (this.#loggedError !== undefined) throw new Error("the server logged an error");
    checkPeakMemory(this.#server, this.#options.limitBytes);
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

  /** @throws Error if the connections hold more than the entire budget and their fixed amount. */
  async #checkBound(shape: Shape): Promise<void> {
    const { idle, held } = await this.#repeat(shape, FULL);
    const heldBytes = held.liveBytes - idle.liveBytes;
    const allowedBytes = BUDGET_BYTES + FULL.connections * CONNECTION_BYTES;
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
    if (this.#isOver) throw new Error("the run has already failed");
    this.#attacks = shapes.map((shape, i) => {
      const addresses = [1, 2, 3].map((host) => `127.1.${i}.${host}`);
      const port = this.#target[`${shape.port}Port`];
      return new HttpAttack(shape, { ...effort, opener: this.#opener, port, addresses });
    });
    await Promise.race([Promise.all(this.#attacks.map(({ sent }) => sent)), sleep(sendMs, null, { ref: false })]);
    // The kernel has taken the input, but the server may not have read it yet.
    let held = await this.#measure();
    for (const untilMs = performance.now() + sendMs; performance.now() < untilMs; ) {
      await sleep(100);
      const previous = held;
      held = await this.#measure();
      if (held.liveBytes - previous.liveBytes < NOISE_BYTES) break;
    }
    return held;
  }

  async #measure(): Promise<Memory> {
    const { deadlineMs } = this.#options;
    const metrics = await metricsOf(this.#target.port, deadlineMs);
    const charges = [...metrics.matchAll(/^zk_memory_budget_(?!limit)\w+_bytes\t(\d+)$/gm)];
    if (charges.length === 0) throw new Error(`mntr does not report the use of the memory budget: ${metrics}`);
    this.#server.signal("SIGUSR2");
    const [liveBytes] = await once(this.#reports, "live", { signal: AbortSignal.timeout(deadlineMs) });
    return { liveBytes, chargedBytes: charges.reduce((sum, [, bytes]) => sum + Number(bytes), 0) };
  }
}

function settingsOf(
  { adminPort, metricsPort, gatewayPort, tls, auth }: HttpTarget,
  { limitBytes, deadlineMs }: HttpAbuseOptions,
): Settings {
  return {
    memoryLimit: limitBytes,
    bufferMemoryLimit: BUDGET_BYTES,
    preAllocSize: 0,
    forceSync: "no",
    "4lw.commands.whitelist": "mntr",
    "admin.serverAddress": "127.0.0.1",
    "admin.serverPort": adminPort,
    "metricsProvider.className": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    "metricsProvider.httpHost": "127.0.0.1",
    "metricsProvider.httpPort": metricsPort,
    "gateway.port": gatewayPort,
    "gateway.console": "write",
    ...(auth && { "enforce.auth.enabled": "true", "enforce.auth.schemes": "digest" }),
    ...(tls && {
      "ssl.keyStore.location": stores["ssl.keyStore.location"],
      "ssl.quorum.keyStore.location": stores["ssl.keyStore.location"],
      "ssl.clientAuth": "none",
      "ssl.handshakeDetectionTimeoutMillis": deadlineMs,
      "ssl.quorum.handshakeDetectionTimeoutMillis": deadlineMs,
      "admin.forceHttps": "true",
      "gateway.https": "true",
    }),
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
