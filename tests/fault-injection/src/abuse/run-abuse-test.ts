import { setMaxListeners } from "node:events";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ErrorCode } from "@vivarium/core/protocol";
import { create } from "@vivarium/test-support";
import { CheckingClient, freePort, ServerProcess, type Settings } from "@vivarium/test-support/processes";
import { createEnsemble } from "../support/create-ensemble.ts";
import {
  type Attack,
  Attacker,
  allAttacks,
  DEEP_BYTES,
  DEEP_LEVELS,
  deepNode,
  LARGE_BYTES,
  LARGE_NODE,
  LONG_NODE,
  type Target,
} from "./attacks.ts";
import { checkPeakMemory, megabytes, metricsOf } from "./server-memory.ts";
import { expectOk, GOOD_BYTES, runClientRound, wellBehavedClients } from "./well-behaved-clients.ts";

/**
 * How long a follower is paused. It exceeds syncLimit, so that the leader first buffers proposals for the follower,
 * then drops it and must sync it again.
 */
const FOLLOWER_STALL_MS = 15_000;
const FOLLOWER_RUN_MS = 5000;
/**
 * The age at which the server treats a connection as established; see `connection-memory.ts`. It may shed a younger
 * connection that shares an attacker's address and reads a large node, because it cannot tell the two apart.
 */
const ESTABLISHED_MS = 10_000;
const FILL_BYTES = 100_000;
/**
 * The highest acceptable logging rate. The log throttle allows ten lines of each kind per ten seconds. Without it,
 * wrong passwords alone would log 80 per second.
 */
const MAX_LOG_LINES_PER_SECOND = 25;

export interface AbuseOptions {
  readonly seconds: number;
  readonly limitBytes: number;
  /** A well-behaved client that waits longer than this has lost service. */
  readonly deadlineMs: number;
  /** Attack the leader of a three-server ensemble in which one follower is repeatedly paused. */
  readonly isEnsemble: boolean;
  onProgress?(line: string): void;
}

export interface AbuseReport {
  readonly treeBytes: number;
  /** One value per server, starting with the attacked server. */
  readonly peakResidentBytes: readonly number[];
  /** The rounds of requests that each well-behaved client completed, and how long the slowest took. */
  readonly served: readonly { name: string; rounds: number; longestMs: number }[];
  /** Number of memory consumers that the server dropped to stay within its budget. */
  readonly shed: number;
  readonly logLines: number;
}

interface Cluster {
  readonly target: Target;
  readonly dataDirs: readonly string[];
  /** The attacked server is first. In an ensemble, the follower to pause is last. */
  readonly servers: readonly [ServerProcess, ...ServerProcess[]];
}

/**
 * Fills the data tree of a real server, then runs all resource-exhaustion attacks at once.
 *
 * @throws Error if a server's peak resident memory exceeds `memoryLimit`, or a well-behaved client gets an error or
 *   times out.
 */
export async function runAbuseTest(options: AbuseOptions): Promise<AbuseReport> {
  const directory = mkdtempSync(join(tmpdir(), "vivarium-abuse-"));
  const started: ServerProcess[] = [];
  try {
    return await attack(await startCluster(directory, options, started), options);
  } catch (error) {
    const logs = started.map(({ port, output }) => `server on port ${port}:\n${output.slice(-3000)}`);
    throw new Error([(error as Error).message, ...logs].join("\n\n"), { cause: error });
  } finally {
    await Promise.all(started.map((server) => server.kill()));
    rmSync(directory, { recursive: true, force: true });
  }
}

async function startCluster(directory: string, options: AbuseOptions, started: ServerProcess[]): Promise<Cluster> {
  const targets = new Map<ServerProcess, Target>();
  const dataDirs: string[] = [];
  const start = async (
    { port, dataDir }: { port: number; dataDir: string },
    launch: (settings: Settings) => ServerProcess,
  ) => {
    const target = { port, adminPort: await freePort(), gatewayPort: await freePort() };
    const settings = {
      memoryLimit: options.limitBytes,
      "4lw.commands.whitelist": "*",
      "admin.enableServer": "true",
      "admin.serverAddress": "127.0.0.1",
      "admin.serverPort": target.adminPort,
      "gateway.port": target.gatewayPort,
      "gateway.console": "write",
      snapSizeLimitInKb: 512 << 10,
    };
    const server = launch(settings);
    started.push(server);
    dataDirs.push(dataDir);
    targets.set(server, target);
    return server;
  };
  let leaderPort: number;
  if (options.isEnsemble) {
    const ensemble = await createEnsemble(directory);
    for (const member of ensemble.members) await start(member, (settings) => ensemble.start(member.id, { settings }));
    for (const server of started) await server.waitUntilServing();
    leaderPort = (await ensemble.leader()).port;
  } else {
    leaderPort = await freePort();
    const location = { port: leaderPort, dataDir: directory };
    const server = await start(location, (settings) => new ServerProcess({ ...location, settings }));
    await server.waitUntilServing();
  }
  for (const [server, target] of targets) {
    if (server.port !== leaderPort) continue;
    await server.waitForOutput("gateway: listening");
    return { target, dataDirs, servers: [server, ...started.filter((other) => other !== server)] };
  }
  throw new Error(`no server listens on port ${leaderPort}`);
}

async function attack({ target, dataDirs, servers }: Cluster, options: AbuseOptions): Promise<AbuseReport> {
  const { seconds, limitBytes, deadlineMs, isEnsemble, onProgress } = options;
  const [server] = servers;
  const client = await CheckingClient.connect({ port: target.port });
  const finished = new AbortController();
  setMaxListeners(0, finished.signal);
  try {
    const [treeBytes] = await Promise.all([fillTree(client, limitBytes), sleep(ESTABLISHED_MS)]);
    onProgress?.(
      `the tree is full at ${megabytes(treeBytes)}; the server uses ${megabytes(server.residentBytes ?? 0)}`,
    );
    const linesBefore = server.outputLines;
    const peaks = () => servers.map((serverProcess) => checkPeakMemory(serverProcess, limitBytes));
    const attackers = allAttacks().map((attackSpec, i) => {
      return {
        attackSpec,
        attacker: new Attacker(target, attackSpec.sharesAddress ? "127.0.0.1" : `127.0.1.${i + 1}`),
      };
    });
    const clients = wellBehavedClients(client, target, deadlineMs);
    const stalled = isEnsemble ? servers.slice(-1) : [];
    const rounds: (() => Promise<unknown>)[] = [
      ...attackers.map(({ attackSpec, attacker }) => attackRound(attackSpec, attacker, finished.signal)),
      ...clients.map((client) => () => runClientRound(client, deadlineMs)),
      ...stalled.map((follower) => () => stall(follower, finished.signal)),
      async () => sleep(200, peaks()),
      async () => {
        await pause(10_000, finished.signal);
        for (const dataDir of dataDirs) purge(join(dataDir, "version-2"));
        onProgress?.(`resident ${megabytes(server.residentBytes ?? 0)}, peak ${peaks().map(megabytes).join(", ")}`);
      },
    ];
    const timer = setTimeout(() => finished.abort(), seconds * 1000);
    const loops = rounds.map(async (round) => {
      while (!finished.signal.aborted) await round();
    });
    await Promise.all(loops).finally(() => clearTimeout(timer));

    const idle = attackers.find(({ attacker }) => attacker.connections === 0);
    if (idle !== undefined) throw new Error(`the attack "${idle.attackSpec.name}" never reached the server`);
    const counts = (await metricsOf(target.port, deadlineMs)).matchAll(/^zk_memory_budget_\w+_shed_count\t(\d+)$/gm);
    const shed = [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
    if (shed === 0)
      throw new Error("the memory budget was never exhausted, so this run is inconclusive; run it for longer");
    const logLines = server.outputLines - linesBefore;
    if (logLines > MAX_LOG_LINES_PER_SECOND * Math.max(seconds, 10)) {
      throw new Error(
        `the server logged ${logLines} lines in ${seconds} s; expected at most ${MAX_LOG_LINES_PER_SECOND} a second`,
      );
    }
    return { treeBytes, peakResidentBytes: peaks(), served: clients, shed, logLines };
  } finally {
    finished.abort();
    client.destroy();
  }
}

/**
 * Creates the znodes that the attacks use, then fills the tree until the server rejects writes. Returns the bytes of
 * filler.
 */
async function fillTree(client: CheckingClient, limitBytes: number): Promise<number> {
  const setup = [
    ...["/abuse", "/abuse/events", LONG_NODE, "/fill"].map((path) => create(path)),
    ...Array.from({ length: DEEP_LEVELS - 1 }, (_, level) => create(deepNode(level + 1))),
    create(deepNode(DEEP_LEVELS), { data: new Uint8Array(DEEP_BYTES) }),
    create(LARGE_NODE, { data: new Uint8Array(LARGE_BYTES) }),
    create("/good", { data: new Uint8Array(GOOD_BYTES) }),
  ];
  await Promise.all(setup.map((request) => expectOk(client, request)));
  const data = new Uint8Array(FILL_BYTES);
  let created = 0;
  for (let batch = 0; created * FILL_BYTES < limitBytes; batch++) {
    const replies = await Promise.all(
      Array.from({ length: 20 }, (_, i) => client.send(create(`/fill/${batch}-${i}`, { data }))),
    );
    created += replies.filter(({ err }) => err === ErrorCode.OK).length;
    const refusal = replies.find(({ err }) => err !== ErrorCode.OK);
    if (refusal?.err === ErrorCode.QUOTAEXCEEDED) return created * FILL_BYTES;
    if (refusal !== undefined) throw new Error(`filling the tree failed with error ${refusal.err}`);
  }
  throw new Error(`the server accepted ${megabytes(created * FILL_BYTES)} of data, which is its entire memoryLimit`);
}

function attackRound(attackSpec: Attack, attacker: Attacker, finished: AbortSignal): () => Promise<void> {
  return async () => {
    await attackSpec.round(attacker);
    await pause(attackSpec.holdMs, finished);
    attacker.endRound();
  };
}

async function stall(follower: ServerProcess, finished: AbortSignal): Promise<void> {
  follower.signal("SIGSTOP");
  await pause(FOLLOWER_STALL_MS, finished);
  follower.signal("SIGCONT");
  await pause(FOLLOWER_RUN_MS, finished);
}

/** Deletes old snapshots and logs. A ten-minute run writes about 20 GB, and autopurge runs at most once an hour. */
function purge(directory: string): void {
  const files = readdirSync(directory)
    .filter((name) => /^(log|snapshot)\.[0-9a-f]+$/.test(name))
    .map((name) => ({ name, writtenMs: statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .sort((a, b) => b.writtenMs - a.writtenMs);
  const oldestKept = files.filter(({ name }) => name.startsWith("snapshot"))[2];
  for (const { name, writtenMs } of files) {
    if (writtenMs < (oldestKept?.writtenMs ?? 0)) rmSync(join(directory, name), { force: true });
  }
}

/** Waits for the delay, or until the test ends. */
function pause(delayMs: number, finished: AbortSignal): Promise<void> {
  // It rejects only when it is aborted.
  return sleep(delayMs, undefined, { signal: finished }).catch(() => {});
}
