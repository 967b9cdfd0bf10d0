/** Measures a standalone server over mutual TLS: pipelined requests, and thousands of connections. */
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { connect, createSecureContext } from "node:tls";
import { fileURLToPath } from "node:url";
import { type Network, startTls } from "@vivarium/core/runtime";
import {
  closeSessions,
  kilobytes,
  openSessions,
  opsPerSecond,
  withSessions,
} from "../../../../packages/cli/dist/load-generator/index.js";
import { loadServers, warmUp } from "../load-server.ts";
import { HOST, hostsOf, network, residentMegabytes, settle } from "../server-probes.ts";
import { allRounds, halfTheRounds, type RunContext, type Suite } from "../suite.ts";
import type { RunningServer, Settings } from "../target.ts";
import { withServer } from "../with-server.ts";
import { buildZkload } from "../zkload.ts";

const CONNECTIONS = 2000;
/** Number of warm-up connections. */
const WARM_UP = 200;

const pem = (name: string) =>
  fileURLToPath(new URL(`../../../../packages/server/src/tls/testdata/${name}.pem`, import.meta.url));
export const CLIENT_CERTIFICATE = pem("bob");
const pipelined = { connections: 50, window: 20, sizeBytes: 1024, certificate: CLIENT_CERTIFICATE };

/** A server process and its TLS port. */
type SecureServer = Pick<RunningServer, "pid" | "port">;

export const tls: Suite = {
  name: "tls",
  about: "one server over mutual TLS: reads and writes with 50 connections × 20 in flight",
  roles: ["candidate", "baseline"],
  rounds: allRounds,
  run: (context) => withSecureServer(context, requests),
};

export const handshakes: Suite = {
  name: "handshakes",
  about: "one server over mutual TLS: opening 2,000 connections, and the memory of each",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  run: (context) => withSecureServer(context, connections),
};

/** Returns the settings of a port with mutual TLS, on a free port number. */
export async function secureSettings() {
  return {
    secureClientPort: await freePort(),
    secureClientPortAddress: HOST,
    serverCnxnFactory: "org.apache.zookeeper.server.NettyServerCnxnFactory",
    "ssl.keyStore.location": pem("server"),
    "ssl.trustStore.location": pem("ca"),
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
  // Apache ZooKeeper opens the TLS port shortly after the plaintext port.
  await withServer(context, (plain) => settle().then(() => work(context, { pid: plain.pid, port }, plain)), settings);
}

async function connections({ record, setStatus }: RunContext, server: SecureServer): Promise<void> {
  const [secure, hosts] = [secureNetwork(), hostsOf(server)];
  const name = `${CONNECTIONS.toLocaleString("en-US")} connections`;
  setStatus(`opening ${name}`);
  await withSessions(secure, hosts, { count: WARM_UP }, async () => {});
  const before = residentMegabytes(server.pid);
  const startMs = performance.now();
  const sessions = await openSessions(secure, hosts, CONNECTIONS);
  record(opsPerSecond("tls.opened", `TLS: opening ${name}`, (CONNECTIONS * 1000) / (performance.now() - startMs)));
  await settle();
  const kilobytesPerConnection = ((residentMegabytes(server.pid) - before) * 1024) / CONNECTIONS;
  record(kilobytes("tls.memory", `TLS: memory of each of ${name}`, kilobytesPerConnection));
  await closeSessions(sessions);
}

async function requests(context: RunContext, server: SecureServer): Promise<void> {
  const zkload = await buildZkload(dirname(context.zkload), "tls");
  const load = (activity: string, readPercent: number) =>
    loadServers({ ...context, zkload }, activity, [server], { ...pipelined, readPercent });
  await warmUp({ ...context, zkload }, [server], { ...pipelined, readPercent: 50 });
  context.record(opsPerSecond("tls.reads", "TLS: reads", (await load("reads", 100)).ops_s));
  context.record(opsPerSecond("tls.writes", "TLS: writes", (await load("writes", 0)).ops_s));
}

/**
 * Returns a network that does a full TLS handshake per connection. It skips verifying the server, which would only slow
 * down the load generator.
 */
export function secureNetwork(): Network {
  const clientPem = readFileSync(pipelined.certificate);
  const options = {
    secureContext: createSecureContext({ key: clientPem, cert: clientPem, ca: [] }),
    rejectUnauthorized: false,
  };
  return {
    listen: (...args) => network.listen(...args),
    connect({ host, port }) {
      const connection = network.connect({ host, port });
      startTls(connection, {
        wrap(socket, onSecure) {
          // Report the connection to the session only after the handshake.
          socket.removeAllListeners("connect");
          return connect({ ...options, socket }, onSecure);
        },
      });
      return connection;
    },
  };
}

async function freePort(): Promise<number> {
  const listener = await network.listen({ host: HOST, port: 0 }, (connection) => connection.destroy());
  await listener.close();
  return listener.port;
}
