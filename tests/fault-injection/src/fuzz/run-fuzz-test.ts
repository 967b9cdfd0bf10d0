import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateRequest, OPEN_ACL_UNSAFE, OpCode } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { CheckingClient, describeExit, freePort, ServerProcess } from "@vivarium/test-support/processes";
import { certificates, stores } from "./certificates.ts";
import { FrameFuzzer, type Fuzzer, HangingConnections, type Target } from "./fuzzer.ts";
import { HttpFuzzer } from "./http-fuzzer.ts";
import { SaslFuzzer, USER } from "./sasl-fuzzer.ts";
import { TlsFuzzer } from "./tls-fuzzer.ts";
import { BAD_ROOT } from "./valid-requests.ts";
import { WellBehavedClient, WellBehavedHttpClient } from "./well-behaved.ts";

/** The kinds of input that can be fuzzed. */
export const SUBJECTS = ["frames", "handshakes", "logins", "http"] as const;
export type Subject = (typeof SUBJECTS)[number];

export interface FuzzOptions {
  /** Total number of malformed inputs: frames, handshakes, SASL tokens and HTTP requests. */
  readonly frames: number;
  /** The kinds of input to fuzz. Default: all, weighted towards frames. */
  readonly subjects?: readonly Subject[];
  readonly seed: number;
  /** Resident memory that the server must not exceed, in bytes. */
  readonly maxResidentBytes: number;
  /** Called several times per second. */
  readonly onProgress?: (report: FuzzReport) => void;
}

export interface FuzzReport {
  frames: number;
  connections: number;
  /** How many of each kind were sent. */
  readonly kinds: Map<string, number>;
  /** Number of requests that the well-behaved clients completed. `longestMs` is the highest latency among them. */
  answered: number;
  longestMs: number;
  residentBytesAtStart: number;
  residentBytesMax: number;
  serverLogLines: number;
}

const FUZZERS = 24;
/** The default mix favors frames, which are fast to send and have the most kinds of mutation. */
const MIXED: readonly Subject[] = ["frames", "frames", "handshakes", "frames", "frames", "logins", "frames", "http"];
const MAX_HANGING_CONNECTIONS = 64;
const SAMPLE_MS = 250;

/**
 * The fuzz test. It sends malformed frames, TLS handshakes, SASL logins and HTTP requests over many connections, while
 * well-behaved clients use the server over TCP, TLS and HTTP.
 *
 * @throws Error with the seed if a well-behaved client sees an error, the server exceeds the memory limit, or it does
 *   not exit cleanly.
 */
export async function runFuzzTest(options: FuzzOptions): Promise<FuzzReport> {
  const dataDir = mkdtempSync(join(tmpdir(), "vivarium-fuzz-"));
  const port = await freePort();
  const jaas = join(dataDir, "jaas.conf");
  const user = `user_${USER.user}="${USER.password}"`;
  writeFileSync(jaas, `Server { org.apache.zookeeper.server.auth.DigestLoginModule required ${user}; };`);
  const securePort = await freePort();
  const httpPort = await freePort();
  const settings = {
    "gateway.port": httpPort,
    "gateway.trustedProxies": "127.0.0.1",
    maxClientCnxns: 0,
    secureClientPort: securePort,
    ...stores,
    "java.security.auth.login.config": jaas,
    "audit.enable": "true",
  };
  const server = new ServerProcess({
    dataDir,
    port,
    settings: { ...settings, "audit.file": join(dataDir, "audit.log") },
  });
  try {
    await server.waitUntilServing();
    await server.waitForOutput("gateway: listening");
    const report = await fuzzServer(server, { port, securePort, httpPort }, options);
    const exit = await server.stop();
    if (exit.code !== 0) throw new Error(`the server did not exit cleanly on SIGTERM: ${describeExit(exit)}`);
    return report;
  } catch (error) {
    const cause = error as Error;
    throw new Error(`${cause.message}\nseed ${options.seed}\nserver log:\n${server.output.slice(-3000)}`, {
      cause,
    });
  } finally {
    await server.kill();
    rmSync(dataDir, { recursive: true, force: true });
  }
}

async function fuzzServer(server: ServerProcess, ports: Ports, options: FuzzOptions): Promise<FuzzReport> {
  const { port, securePort, httpPort } = ports;
  const client = await CheckingClient.connect({ port });
  await client.request(OpCode.create, CreateRequest, { path: BAD_ROOT, data: null, acl: OPEN_ACL_UNSAFE, flags: 0 });
  client.destroy();

  const wellBehavedClients = [
    await WellBehavedClient.connect("/good", { port }),
    await WellBehavedClient.connect("/good-by-tls", { port: securePort, tls: certificates("bob") }),
    new WellBehavedHttpClient("/good-by-http", httpPort),
  ];
  const resident = server.residentBytes ?? 0;
  const report: FuzzReport = {
    frames: 0,
    connections: 0,
    kinds: new Map(),
    answered: 0,
    longestMs: 0,
    residentBytesAtStart: resident,
    residentBytesMax: resident,
    serverLogLines: 0,
  };
  const sample = () => {
    report.answered = wellBehavedClients.reduce((sum, { answered }) => sum + answered, 0);
    report.longestMs = Math.max(...wellBehavedClients.map(({ longestMs }) => longestMs));
    report.residentBytesMax = Math.max(report.residentBytesMax, server.residentBytes ?? 0);
    report.serverLogLines = server.outputLines;
    options.onProgress?.(report);
  };
  const sampling = setInterval(sample, SAMPLE_MS);
  try {
    const working = Promise.all(wellBehavedClients.map((client) => client.run()));
    await Promise.race([
      sendAll(ports, options, report),
      working.then(() => Promise.reject(new Error("the well-behaved clients stopped early"))),
    ]);
    for (const client of wellBehavedClients) client.stop();
    await working;
  } finally {
    clearInterval(sampling);
  }
  sample();
  if (report.residentBytesMax > options.maxResidentBytes) {
    throw new Error(
      `the server used ${report.residentBytesMax} bytes, more than the limit of ${options.maxResidentBytes}`,
    );
  }
  return report;
}

interface Ports {
  readonly port: number;
  readonly securePort: number;
  readonly httpPort: number;
}

/** Sends all malformed inputs over several concurrent connections. */
async function sendAll(
  ports: Ports,
  { frames, seed, subjects = MIXED }: FuzzOptions,
  report: FuzzReport,
): Promise<void> {
  const random = new SeededRandom(seed);
  const hanging = new HangingConnections(MAX_HANGING_CONNECTIONS);
  const fuzz = async (fuzzer: Fuzzer) => {
    while (report.frames < frames) {
      const sent = await fuzzer.fuzz(frames - report.frames);
      report.frames += sent.length;
      report.connections++;
      for (const name of sent) report.kinds.set(name, (report.kinds.get(name) ?? 0) + 1);
    }
  };
  const fuzzers = Array.from({ length: FUZZERS }, (_, i) => {
    const subject = subjects[i % subjects.length] as Subject;
    return createFuzzer(subject, ports, { random: random.fork(`fuzzer ${i}`), hanging });
  });
  try {
    await Promise.all(fuzzers.map(fuzz));
  } finally {
    hanging.clear();
  }
}

/** One in this many TLS connections uses a real TLS client with corrupted output, which is slower. */
const REAL_TLS_CLIENT_ONE_IN = 8;

function createFuzzer(
  subject: Subject,
  { port, securePort, httpPort }: Ports,
  { random, hanging }: Pick<Target, "random"> & { readonly hanging: HangingConnections },
): Fuzzer {
  if (subject === "http") return new HttpFuzzer({ port: httpPort, random });
  if (subject === "logins") return new SaslFuzzer({ port, random });
  if (subject === "frames") return new FrameFuzzer({ port, random, hanging, isSecure: false });
  const helloFuzzer = new FrameFuzzer({ port: securePort, random, hanging, isSecure: true });
  const tlsFuzzer = new TlsFuzzer({ port: securePort, random });
  return { fuzz: (limit) => (random.int(REAL_TLS_CLIENT_ONE_IN) === 0 ? tlsFuzzer : helloFuzzer).fuzz(limit) };
}
