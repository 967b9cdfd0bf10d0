/**
 * The fuzz trial: a server gets malformed frames, and damaged TLS, logins and HTTP over many connections while well-behaved
 * clients work on it, by TLS and by HTTP too. Those must never see an error, and the server's memory must stay below a bound.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateRequest, OPEN_ACL_UNSAFE, OpCode } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { Caller } from "../caller.ts";
import { freePort, ServerProcess } from "../server-process.ts";
import { type Assailant, FrameAssailant, Hanging, type Target } from "./assailant.ts";
import { certificates, stores } from "./certificates.ts";
import { HttpAssailant } from "./http-assailant.ts";
import { LoginAssailant, USER } from "./login-assailant.ts";
import { TlsAssailant } from "./tls-assailant.ts";
import { BAD_ROOT } from "./valid-requests.ts";
import { WellBehavedClient, WellBehavedHttpClient } from "./well-behaved.ts";

/** What is damaged. */
export const SUBJECTS = ["frames", "handshakes", "logins", "http"] as const;
export type Subject = (typeof SUBJECTS)[number];

export interface FuzzOptions {
  /** How many malformed things are sent: frames, handshakes, tokens and requests. */
  readonly frames: number;
  /** Default: all, most of them frames. */
  readonly subjects?: readonly Subject[];
  readonly seed: number;
  /** Resident memory that the server must not exceed, in bytes. */
  readonly maxResidentBytes: number;
  /** Called about once a second. */
  readonly onProgress?: (report: FuzzReport) => void;
}

export interface FuzzReport {
  frames: number;
  connections: number;
  /** How many of each kind were sent. */
  readonly kinds: Map<string, number>;
  /** Requests of the well-behaved clients, all answered as they should be, and the longest wait for one. */
  answered: number;
  longestMs: number;
  residentBytesAtStart: number;
  residentBytesMax: number;
  serverLogLines: number;
}

const ASSAILANTS = 24;
/** Who they are when nothing else is said: frames are quickly sent, and there are many ways to get them wrong. */
const MIXED: readonly Subject[] = ["frames", "frames", "handshakes", "frames", "frames", "logins", "frames", "http"];
const HANGING = 64;
const SAMPLE_MS = 250;

/** @throws Error with the seed if the well-behaved client, the memory or the server's end is not as it should be */
export async function fuzzTrial(options: FuzzOptions): Promise<FuzzReport> {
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
    await server.serving();
    await server.said("gateway: listening");
    const report = await assailServer(server, { port, securePort, httpPort }, options);
    const ended = await server.stop();
    if (ended !== "exit code 0") throw new Error(`SIGTERM ended the server with ${ended}`);
    return report;
  } catch (error) {
    const cause = error as Error;
    throw new Error(`${cause.message}\nseed ${options.seed}\nthe server's last words:\n${server.output.slice(-3000)}`, {
      cause,
    });
  } finally {
    await server.kill();
    rmSync(dataDir, { recursive: true, force: true });
  }
}

async function assailServer(server: ServerProcess, ports: Ports, options: FuzzOptions): Promise<FuzzReport> {
  const { port, securePort, httpPort } = ports;
  const client = await Caller.connect({ port });
  await client.request(OpCode.create, CreateRequest, { path: BAD_ROOT, data: null, acl: OPEN_ACL_UNSAFE, flags: 0 });
  client.destroy();

  const good = [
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
    report.answered = good.reduce((sum, { answered }) => sum + answered, 0);
    report.longestMs = Math.max(...good.map(({ longestMs }) => longestMs));
    report.residentBytesMax = Math.max(report.residentBytesMax, server.residentBytes ?? 0);
    report.serverLogLines = server.outputLines;
    options.onProgress?.(report);
  };
  const sampling = setInterval(sample, SAMPLE_MS);
  try {
    const working = Promise.all(good.map((client) => client.work()));
    await Promise.race([
      sendAll(ports, options, report),
      working.then(() => Promise.reject(new Error("it stopped working"))),
    ]);
    for (const client of good) client.stop();
    await working;
  } finally {
    clearInterval(sampling);
  }
  sample();
  if (report.residentBytesMax > options.maxResidentBytes) {
    throw new Error(`the server held ${report.residentBytesMax} bytes, more than ${options.maxResidentBytes}`);
  }
  return report;
}

interface Ports {
  readonly port: number;
  readonly securePort: number;
  readonly httpPort: number;
}

/** Sends everything, over several connections at a time. */
async function sendAll(
  ports: Ports,
  { frames, seed, subjects = MIXED }: FuzzOptions,
  report: FuzzReport,
): Promise<void> {
  const random = new SeededRandom(seed);
  const hanging = new Hanging(HANGING);
  const assail = async (assailant: Assailant) => {
    while (report.frames < frames) {
      const sent = await assailant.assail(frames - report.frames);
      report.frames += sent.length;
      report.connections++;
      for (const name of sent) report.kinds.set(name, (report.kinds.get(name) ?? 0) + 1);
    }
  };
  const assailants = Array.from({ length: ASSAILANTS }, (_, i) => {
    const subject = subjects[i % subjects.length] as Subject;
    return assailantFor(subject, ports, { random: random.fork(`assailant ${i}`), hanging });
  });
  try {
    await Promise.all(assailants.map(assail));
  } finally {
    hanging.clear();
  }
}

/** One in so many connections by TLS has an honest client at its other end, which takes longer. */
const HONEST = 8;

function assailantFor(
  subject: Subject,
  { port, securePort, httpPort }: Ports,
  { random, hanging }: Pick<Target, "random"> & { readonly hanging: Hanging },
): Assailant {
  if (subject === "http") return new HttpAssailant({ port: httpPort, random });
  if (subject === "logins") return new LoginAssailant({ port, random });
  if (subject === "frames") return new FrameAssailant({ port, random, hanging, isSecure: false });
  const hellos = new FrameAssailant({ port: securePort, random, hanging, isSecure: true });
  const honest = new TlsAssailant({ port: securePort, random });
  return { assail: (limit) => (random.int(HONEST) === 0 ? honest : hellos).assail(limit) };
}
