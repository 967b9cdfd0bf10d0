/** Measures how many clients, watches and znodes fit into a container. benchmarks/README.md has the method. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as wait } from "node:timers/promises";
import { encode } from "@vivarium/core/jute";
import { OpCode, SetDataRequest, SetWatches, WatchedPathRequest } from "@vivarium/core/protocol";
import {
  type Address,
  childPaths,
  createEmptyNode,
  createMany,
  fillerData,
  type LoadSession,
  megabytes,
} from "../../../../packages/cli/src/load-generator/index.ts";
import { type Deployment, withDeployedEnsemble, withDeployedServer } from "../deployment.ts";
import { counted, ENDINGS, failureOf, type Growth, grow, growTree } from "../grow.ts";
import { settle } from "../server-probes.ts";
import { halfTheRounds, type RunContext, type Suite, scaledCount } from "../suite.ts";
import { CLIENT_CERTIFICATE, pem } from "./tls.ts";

const CONTAINERS = [
  { limitMegabytes: 512, name: "512 MiB" },
  { limitMegabytes: 1024, name: "1 GiB" },
];
const CLIENTS_PER_STEP = 100;
const CONFIG_BYTES = 100_000;
const WATCHED_PATHS = 5000;
const WATCHED_PATH_LENGTH = 100;
/** A client restores its watches in requests of about 100 kB. */
const WATCHES_PER_REQUEST = 1000;
const LARGE_ZNODE_BYTES = 900_000;
const CACHED = { root: "/cached", znodes: 400, znodeBytes: 10_000 };
const BUSY = { clients: 30, valueBytes: 1024, intervalMs: 10 };
/** The time in which all readers or caches must have their data. The link needs about a third of it. */
const LOAD_DEADLINE_MS = 60_000;

/** One row's measurement in one container. */
interface Measurement {
  readonly context: RunContext;
  readonly deployment: Deployment;
  /** The index of the leader, or 0 for a standalone server. */
  readonly leader: number;
  readonly bound: number;
  /** Records a further count, of which fewer is better. */
  readonly recordEvents: (key: string, title: string, count: number) => void;
}

interface Row {
  readonly key: string;
  /** What the row counts. */
  readonly title: string;
  /** The highest count at full scale. */
  readonly bound: number;
  readonly isEnsemble?: boolean;
  measure(measurement: Measurement): Promise<Growth | { count: number }>;
}

const fillTree = ({ deployment, leader, bound }: Measurement) => growTree(deployment, leader, bound);

const ROWS: readonly Row[] = [
  { key: "clients", title: "idle TLS clients", bound: 10_000, measure: addIdleClients },
  { key: "reading", title: "TLS clients that each read 100 kB once", bound: 10_000, measure: addReadingClients },
  { key: "watches", title: "watches on the same 5,000 paths", bound: 3_000_000, measure: addWatches },
  { key: "readers", title: "simultaneous readers of 900 kB that get a reply", bound: 600, measure: readAtOnce },
  { key: "caches", title: "CuratorCaches that load 4 MB each", bound: 200, measure: loadCaches },
  { key: "znodes", title: "znodes of 100 B", bound: 5_000_000, measure: fillTree },
  {
    key: "busy-leader",
    title: "znodes of 100 B on a busy leader of three",
    bound: 5_000_000,
    isEnsemble: true,
    measure: fillBusyLeader,
  },
];

/** One suite for each row, so that a row can be run and published alone. `--only capacity` selects all. */
export const capacitySuites: readonly Suite[] = ROWS.map((row) => ({
  name: `capacity.${row.key}`,
  about: `in 512 MiB and in 1 GiB: ${row.title}; runs only if --only names it`,
  roles: ["candidate", "baseline"],
  isOptIn: true,
  rounds: halfTheRounds,
  async run(context) {
    for (const container of CONTAINERS) await measureRow(context, row, container);
  },
}));

function measureRow(context: RunContext, row: Row, { limitMegabytes, name }: (typeof CONTAINERS)[number]) {
  const { record, remark } = context;
  const [key, title] = [`${context.suite}.${limitMegabytes}`, `${name}: ${row.title}`];
  const bound = scaledCount(context.scale, row.bound);
  const recordEvents: Measurement["recordEvents"] = (suffix, events, count) =>
    record(counted(`${key}.${suffix}`, `${title}, ${events}`, "less", count));
  async function measure(deployment: Deployment, leader = 0): Promise<void> {
    const result = await row.measure({ context, deployment, leader, bound, recordEvents });
    record(counted(key, `${title}, of ${bound.toLocaleString("en-US")}`, "more", result.count));
    record(megabytes(`${key}.peak`, `${title}, peak memory`, deployment.peakMegabytes));
    if (deployment.hasLostServer) remark(`in ${name}, a server was killed or exited during the count of ${row.title}`);
    else if ("ending" in result) remark(`in ${name}, the count of ${row.title} ${ENDINGS[result.ending]}`);
  }
  context.setStatus(title);
  if (row.isEnsemble !== true) return withDeployedServer(context, limitMegabytes, measure);
  return withDeployedEnsemble(context, limitMegabytes, async (deployment, { servers, leader }) =>
    measure(deployment, servers.indexOf(await leader())),
  );
}

const read = (session: LoadSession, type: number, path: string) =>
  session.call(type, (writer) => WatchedPathRequest.write(writer, { path, watch: false }));

/** Adds clients in steps. The last step also checks that all are still served a little later. */
function growClients(
  { deployment, bound }: Measurement,
  { step, perClient }: { step: number; perClient: number },
  prepare: (session: LoadSession) => unknown = () => {},
): Promise<Growth> {
  const sessions: LoadSession[] = [];
  async function addClient(): Promise<void> {
    const session = await deployment.open();
    sessions.push(session);
    await prepare(session);
  }
  async function add(from: number, to: number): Promise<void> {
    await Promise.all(Array.from({ length: Math.ceil((to - from) / perClient) }, addClient));
    if (to < bound) return;
    await settle();
    await Promise.all(sessions.map((session) => read(session, OpCode.exists, "/")));
  }
  return grow(deployment, { bound, step, add });
}

function addIdleClients(measurement: Measurement): Promise<Growth> {
  return growClients(measurement, { step: CLIENTS_PER_STEP, perClient: 1 });
}

/** An idle client leaves out the buffers that a connection keeps after a large reply. */
async function addReadingClients(measurement: Measurement): Promise<Growth> {
  const path = "/config";
  await createMany(await measurement.deployment.open(), 1, () => path, { data: randomBytes(CONFIG_BYTES) });
  return growClients(measurement, { step: CLIENTS_PER_STEP, perClient: 1 }, (session) =>
    read(session, OpCode.getData, path),
  );
}

function addWatches(measurement: Measurement): Promise<Growth> {
  const paths = childPaths("/watched", WATCHED_PATHS).map((path) => path.padEnd(WATCHED_PATH_LENGTH, "x"));
  const requests = Array.from({ length: WATCHED_PATHS / WATCHES_PER_REQUEST }, (_, index) => {
    const existWatches = paths.slice(index * WATCHES_PER_REQUEST, (index + 1) * WATCHES_PER_REQUEST);
    return encode(SetWatches, { relativeZxid: 0, dataWatches: [], existWatches, childWatches: [] });
  });
  return growClients(measurement, { step: WATCHED_PATHS, perClient: WATCHED_PATHS }, async (session) => {
    for (const body of requests) await session.call(OpCode.setWatches, (writer) => writer.raw(body));
  });
}

async function readAtOnce({ deployment, bound }: Measurement): Promise<{ count: number }> {
  const path = "/large";
  await createMany(await deployment.open(), 1, () => path, { data: randomBytes(LARGE_ZNODE_BYTES) });
  const sessions: LoadSession[] = [];
  await grow(deployment, { bound, step: 1, add: async () => sessions.push(await deployment.open()) });
  const failures = await Promise.all(
    sessions.map((session) => failureOf(read(session, OpCode.getData, path), LOAD_DEADLINE_MS)),
  );
  return { count: failures.filter((failure) => failure === undefined).length };
}

async function loadCaches({ context, deployment, bound, recordEvents }: Measurement): Promise<{ count: number }> {
  const session = await deployment.open();
  const paths = childPaths(await createEmptyNode(session, CACHED.root), CACHED.znodes);
  await createMany(session, paths.length, (index) => paths[index] as string, { data: fillerData(CACHED.znodeBytes) });
  const program = await context.target.curatorCaches?.({
    "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
    "zookeeper.client.secure": true,
    "zookeeper.ssl.keyStore.location": CLIENT_CERTIFICATE,
    "zookeeper.ssl.trustStore.location": pem("ca"),
    "zookeeper.ssl.hostnameVerification": false,
  });
  if (program === undefined) throw new Error(`${context.target.name} does not serve Curator`);
  const [file, ...args] = program;
  const { host, port } = deployment.addresses[0] as Address;
  const task = [`${host}:${port}`, bound, CACHED.root, paths.length + 1].map(String);
  const child = spawn(file, [...args, ...task], { stdio: ["pipe", "pipe", "inherit"] });
  const lines = { started: 0, loaded: 0, suspended: 0 };
  createInterface(child.stdout).on("line", (line) => lines[line as keyof typeof lines]++);
  const waitFor = async (isDone: () => boolean) => {
    const endMs = performance.now() + LOAD_DEADLINE_MS;
    while (!isDone() && !deployment.hasLostServer && performance.now() < endMs) {
      const status = child.exitCode ?? child.signalCode;
      if (status !== null) throw new Error(`the process of the CuratorCaches exited with ${status}`);
      await wait(100);
    }
  };
  try {
    await waitFor(() => lines.started > 0);
    if (lines.started === 0) context.remark("the clients of the CuratorCaches did not all connect");
    else await waitFor(() => lines.loaded === bound);
    // The events of the last disconnections may still be on their way.
    await settle();
  } finally {
    child.kill("SIGKILL");
  }
  recordEvents("suspended", "SUSPENDED events", lines.suspended);
  return { count: lines.loaded };
}

async function fillBusyLeader(measurement: Measurement): Promise<Growth> {
  const { deployment } = measurement;
  for (let index = 0; index < BUSY.clients; index++) {
    const session = await deployment.open(index % deployment.addresses.length);
    void keepWriting(session, await createEmptyNode(session, `/busy${index}`));
  }
  return fillTree(measurement);
}

/** Writes until the connection ends. A refused write is ignored, because the count ends with the first refused create. */
async function keepWriting(session: LoadSession, path: string): Promise<void> {
  const body = encode(SetDataRequest, { path, data: fillerData(BUSY.valueBytes), version: -1 });
  while (session.connectionError === undefined) {
    await session.call(OpCode.setData, (writer) => writer.raw(body)).catch(() => {});
    await wait(BUSY.intervalMs);
  }
}
