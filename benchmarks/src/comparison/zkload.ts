/** Builds and runs zkload, a load generator in C that shares no code with Vivarium. */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { cpuSeconds } from "./server-probes.ts";
import { summarize } from "./spread.ts";

const run = promisify(execFile);
const SAMPLE_MS = 100;
const SOURCE = fileURLToPath(new URL("../../zkload.c", import.meta.url));

/**
 * The compiler flags and requirements of the plain and the TLS build. They are separate so that only the TLS suite
 * needs the OpenSSL headers.
 */
const builds = {
  plain: { flags: [], needs: "a C compiler (apt-get install gcc)" },
  tls: { flags: ["-DTLS", "-lssl", "-lcrypto"], needs: "OpenSSL's headers (apt-get install libssl-dev)" },
} as const;

/** Compiles zkload.c with `cc`, unless this version is already built. Returns the path of the executable. */
export async function buildZkload(directory: string, kind: keyof typeof builds = "plain"): Promise<string> {
  const { flags, needs } = builds[kind];
  const hash = createHash("sha256").update(readFileSync(SOURCE)).digest("hex").slice(0, 12);
  const program = join(directory, `zkload-${kind}-${hash}`);
  if (existsSync(program)) return program;
  mkdirSync(directory, { recursive: true });
  try {
    await run("cc", ["-O2", "-o", program, SOURCE, ...flags]);
  } catch (error) {
    throw new Error(`failed to compile zkload: the benchmark needs ${needs}`, { cause: error });
  }
  return program;
}

export interface Load {
  readonly connections: number;
  /** Requests in flight per connection. */
  readonly window: number;
  readonly readPercent: number;
  readonly sizeBytes: number;
  readonly seconds: number;
  /** Create new znodes instead of reading and writing existing ones. */
  readonly creates?: boolean;
  /** For the TLS build: a PEM file with the client's key and certificate. */
  readonly certificate?: string;
}

export interface LoadResult {
  readonly ops_s: number;
  readonly read_p50_us: number;
  readonly read_p99_us: number;
  readonly write_p50_us: number;
  readonly write_p99_us: number;
  /** CPU utilization of the single-threaded generator, from 0 to 1. Near 1, it may have been the bottleneck. */
  readonly busy: number;
}

/**
 * Runs zkload with its connections spread evenly over the servers.
 *
 * @throws Error if a request fails, a connection is lost, or replies arrive out of order.
 */
export async function runLoad(program: string, ports: readonly number[], load: Load): Promise<LoadResult> {
  const options = {
    h: ports.map((port) => `127.0.0.1:${port}`).join(","),
    c: load.connections,
    w: load.window,
    t: load.seconds,
    r: load.readPercent,
    s: load.sizeBytes,
    k: 1000,
  };
  const args = Object.entries(options).flatMap(([name, value]) => [`-${name}`, String(value)]);
  if (load.creates === true) args.push("-o", "create");
  if (load.certificate !== undefined) args.push("-e", load.certificate);
  const running = run(program, [...args, "-j"]);
  const busy = watchCpu(running.child.pid);
  const { stdout } = await running.finally(() => busy.stop());
  return { ...(JSON.parse(stdout) as Omit<LoadResult, "busy">), busy: busy.utilization() };
}

/** Samples the generator's CPU utilization while it runs. */
function watchCpu(pid: number | undefined): { stop(): void; utilization(): number } {
  const samples: number[] = [];
  let before: { atMs: number; seconds: number } | undefined;
  const sample = () => {
    const seconds = pid === undefined ? undefined : cpuSecondsIfAlive(pid);
    if (seconds === undefined) return;
    const now = { atMs: performance.now(), seconds };
    if (before !== undefined) samples.push(((now.seconds - before.seconds) / (now.atMs - before.atMs)) * 1000);
    before = now;
  };
  const timer = setInterval(sample, SAMPLE_MS);
  return {
    stop: () => clearInterval(timer),
    // Ignore the first and last quarter, in which zkload creates znodes and sorts latencies.
    utilization() {
      const middle = samples.slice(Math.floor(samples.length / 4), Math.ceil((samples.length * 3) / 4));
      return middle.length === 0 ? 0 : summarize(middle).median;
    },
  };
}

function cpuSecondsIfAlive(pid: number): number | undefined {
  try {
    return cpuSeconds(pid);
  } catch {
    return undefined;
  }
}
