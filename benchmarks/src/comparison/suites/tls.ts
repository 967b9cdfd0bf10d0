/** Measures mutual TLS: requests on one server and on three, and thousands of connections. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createSecureContext } from "node:tls";
import { type Network, NodeTlsNetwork } from "@vivarium/core/runtime";
import { freePort } from "@vivarium/test-support/processes";
import { kilobytes, opsPerSecond, withSessions } from "../../../../packages/cli/src/load-generator/index.ts";
import { loadServers, recordThroughputAndCpu, warmUp, warmUpByRepeating } from "../load-server.ts";
import { HOST, hostsOf, network, residentMegabytes, settle } from "../server-probes.ts";
import { allRounds, halfTheRounds, type RunContext, type Suite } from "../suite.ts";
import type { RunningServer, Settings } from "../target.ts";
import { expectTls } from "../tls-probe.ts";
import { withServer } from "../with-server.ts";
import { buildZkload, type Load } from "../zkload.ts";
import { leaderFirst, ONE_WRITE, WITHOUT_PROBE } from "./sequential.ts";

const CONNECTIONS = 2000;
/** Number of connections in each step of the warm-up. */
const WARM_UP = 200;

export const pem = (name: string) =>
  join(import.meta.dirname, `../../../../packages/server/src/tls/testdata/${name}.pem`);
export const CLIENT_CERTIFICATE = pem("bob");
/** Both servers are limited to this version and cipher suite, so that a difference in their defaults has no effect. */
const NEGOTIATED = { protocol: "TLSv1.3", cipherSuite: "TLS_AES_256_GCM_SHA384" };

const reads = { readPercent: 100, sizeBytes: 1024 };
const writes = { readPercent: 0, sizeBytes: 1024 };
/** It has few znodes, because zkload writes all of them before each load. */
export const LARGE_READS = { window: 1, readPercent: 100, sizeBytes: 100_000, znodes: 20 };

type Row = { readonly key: string; readonly title: string } & Omit<Load, "seconds">;

const ONE_SERVER_ROWS: readonly Row[] = [
  { key: "reads", title: "reads", connections: 50, window: 20, ...reads },
  { key: "writes", title: "writes", connections: 50, window: 20, ...writes },
  { key: "50.reads", title: "reads, 50 × 1", connections: 50, window: 1, ...reads },
  { key: "large.reads", title: "reads of 100 kB, 50 × 1", connections: 50, ...LARGE_READS },
];

const THREE_SERVER_ROWS: readonly Row[] = [
  { key: "reads", title: "reads, 30 × 20", connections: 30, window: 20, ...reads },
  { key: "writes", title: "writes, 30 × 20", connections: 30, window: 20, ...writes },
  { key: "99.reads", title: "reads, 99 × 1", connections: 99, window: 1, ...reads },
  { key: "99.writes", title: "writes, 99 × 1", connections: 99, window: 1, ...writes },
  { key: "sequential", title: "one write at a time through the leader", ...ONE_WRITE },
  { key: "large.reads", title: "reads of 100 kB, 30 × 1", connections: 30, ...LARGE_READS },
];

/** A server process and its TLS port. */
type SecureServer = Pick<RunningServer, "pid" | "port">;

export const tls: Suite = {
  name: "tls",
  about: "one server over mutual TLS: pipelined reads and writes, reads at 50 × 1, and reads of 100 kB",
  roles: ["candidate", "baseline"],
  rounds: allRounds,
  run: (context) =>
    withSecureServer(context, (_, server) =>
      measureRows(context, [server], { key: "tls", title: "TLS" }, ONE_SERVER_ROWS),
    ),
};

export const ensembleTls: Suite = {
  name: "tls-three",
  about: "three servers, mutual TLS for clients and members: 30 × 20, 99 × 1, one write at a time, reads of 100 kB",
  roles: ["candidate", "baseline"],
  rounds: allRounds,
  run: (context) =>
    withSecureEnsemble(context, (servers) =>
      measureRows(context, servers, { key: "ensemble.tls", title: "three servers, TLS" }, THREE_SERVER_ROWS),
    ),
};

export const handshakes: Suite = {
  name: "handshakes",
  about: "one server over mutual TLS: opening 2,000 connections, and the memory of each",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  run: (context) => withSecureServer(context, connections),
};

/** Returns the settings of mutual TLS for clients ("ssl") or between members ("ssl.quorum"). */
export const mutualTls = (prefix: "ssl" | "ssl.quorum"): Settings => ({
  [`${prefix}.keyStore.location`]: pem("server"),
  [`${prefix}.trustStore.location`]: pem("ca"),
  [`${prefix}.clientAuth`]: "need",
  [`${prefix}.enabledProtocols`]: NEGOTIATED.protocol,
  [`${prefix}.ciphersuites`]: NEGOTIATED.cipherSuite,
});

const expectTlsOn = (port: number) => expectTls(port, CLIENT_CERTIFICATE, NEGOTIATED);

/** Returns the settings of a port with mutual TLS, on a free port number. */
export async function secureSettings() {
  return {
    secureClientPort: await freePort(),
    secureClientPortAddress: HOST,
    serverCnxnFactory: "org.apache.zookeeper.server.NettyServerCnxnFactory",
    ...mutualTls("ssl"),
  };
}

/** Like `withServer`, for a server that also has a TLS port. */
export async function withSecureServer(
  context: RunContext,
  work: (context: RunContext, secure: SecureServer, plain: RunningServer) => Promise<void>,
  more: Settings = {},
): Promise<void> {
  const secure = await secureSettings();
  const port = secure.secureClientPort;
  const settings = { ...secure, ...more };
  await withServer(
    context,
    async (plain) => {
      // Apache ZooKeeper opens the TLS port shortly after the plaintext port.
      await settle();
      await expectTlsOn(port);
      await work(context, { pid: plain.pid, port }, plain);
    },
    settings,
  );
}

/** Runs `work` on three servers that use mutual TLS with clients and with each other. The leader is the first. */
async function withSecureEnsemble(context: RunContext, work: (servers: SecureServer[]) => Promise<void>) {
  context.setStatus("starting three servers");
  const memberSettings = [await secureSettings(), await secureSettings(), await secureSettings()];
  const quorumPorts: number[] = [];
  await using ensemble = await context.target.startEnsemble(
    { sslQuorum: true, ...mutualTls("ssl.quorum") },
    {
      ...WITHOUT_PROBE,
      memberSettings,
      // There is no proxy. This only finds out the quorum ports.
      async quorumProxy(port) {
        quorumPorts.push(port);
        return port;
      },
    },
  );
  const members = (await leaderFirst(ensemble)).map((server) => {
    const index = ensemble.servers.indexOf(server);
    const port = memberSettings[index]?.secureClientPort as number;
    return { pid: server.pid, port, quorumPort: quorumPorts[index] as number };
  });
  for (const { port } of members) await expectTlsOn(port);
  // Only the leader accepts connections on its quorum port.
  await expectTlsOn(members[0]?.quorumPort as number);
  await work(members);
}

/** Measures the memory before the full warm-up, whose garbage would grow the heap. */
async function connections(context: RunContext, server: SecureServer): Promise<void> {
  const { record, setStatus } = context;
  const [secure, hosts] = [secureNetwork(), hostsOf(server)];
  const name = `${CONNECTIONS.toLocaleString("en-US")} connections`;
  const warmUpStep = () => withSessions(secure, hosts, { count: WARM_UP }, async () => {});
  setStatus(`measuring the memory of ${name}`);
  await warmUpStep();
  const before = residentMegabytes(server.pid);
  await withSessions(secure, hosts, { count: CONNECTIONS }, async () => {
    await settle();
    const kilobytesPerConnection = ((residentMegabytes(server.pid) - before) * 1024) / CONNECTIONS;
    record(kilobytes("tls.memory", `TLS: memory of each of ${name}`, kilobytesPerConnection));
  });
  await warmUpByRepeating(context, warmUpStep);
  setStatus(`opening ${name}`);
  const startMs = performance.now();
  await withSessions(secure, hosts, { count: CONNECTIONS }, async () => {
    record(opsPerSecond("tls.opened", `TLS: opening ${name}`, (CONNECTIONS * 1000) / (performance.now() - startMs)));
  });
}

/**
 * Measures the rows in their order. Values of another size take other paths through a server, so each size has its own
 * warm-up. A JVM also runs each load for longer before the measurement starts.
 */
async function measureRows(
  plainContext: RunContext,
  servers: readonly SecureServer[],
  prefix: { key: string; title: string },
  rows: readonly Row[],
): Promise<void> {
  const context = { ...plainContext, zkload: await buildZkload(dirname(plainContext.zkload), "tls") };
  const leadIn = context.target.isJvm === true ? { leadInSeconds: context.scale.seconds } : {};
  for (const [index, { key, title, ...row }] of rows.entries()) {
    const load = { ...row, certificate: CLIENT_CERTIFICATE };
    if (index === 0) await warmUp(context, servers, { ...load, readPercent: 50 });
    else if (load.sizeBytes !== rows[index - 1]?.sizeBytes) await warmUp(context, servers, load);
    const metric = { key: `${prefix.key}.${key}`, title: `${prefix.title}: ${title}` };
    recordThroughputAndCpu(context, metric, await loadServers(context, title, servers, { ...load, ...leadIn }));
  }
}

/**
 * Returns a network that does a full TLS handshake per connection. It skips verifying the server, which would only slow
 * down the load generator.
 */
export function secureNetwork(): Network {
  const clientPem = readFileSync(CLIENT_CERTIFICATE);
  const secureContext = createSecureContext({ key: clientPem, cert: clientPem, ca: [] });
  const secure = new NodeTlsNetwork({ rejectUnauthorized: false, configure: async () => ({ secureContext }) });
  return { listen: (...args) => network.listen(...args), connect: (target) => secure.connect(target) };
}
