/** Builds and runs zkload, a load generator in C that shares no code with Vivarium. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { compile } from "./compile.ts";

const run = promisify(execFile);

/**
 * The compiler flags and requirements of the plain and the TLS build. They are separate so that only the TLS suite
 * needs the OpenSSL headers.
 */
const builds = {
  plain: {},
  tls: { flags: ["-DTLS", "-lssl", "-lcrypto"], needs: "OpenSSL's headers (apt-get install libssl-dev)" },
} as const;

/** Compiles zkload.c with `cc`, unless this version is already built. Returns the path of the executable. */
export function buildZkload(directory: string, kind: keyof typeof builds = "plain"): Promise<string> {
  return compile(directory, { name: `zkload-${kind}`, source: "zkload.c", ...builds[kind] });
}

export interface Load {
  readonly connections: number;
  /** Requests in flight per connection. */
  readonly window: number;
  readonly readPercent: number;
  readonly sizeBytes: number;
  /** Number of znodes, all of which zkload writes before each load. Default: 1,000. */
  readonly znodes?: number;
  readonly seconds: number;
  /** Duration of the load before the measurement starts. Default: 1. */
  readonly leadInSeconds?: number;
  /** Offer this many requests per second, and count each latency from the time at which the request was due. */
  readonly ratePerSecond?: number;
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
  /** CPU time per request of all server processes together. */
  readonly cpu_us: number;
  /** CPU time per request of the busiest main thread. */
  readonly main_cpu_us: number;
  /** With `ratePerSecond`: whether the servers kept up with the rate. */
  readonly sustained?: boolean;
  /** With `ratePerSecond`: the 99th percentile of how late the generator was. The latencies include this. */
  readonly lag_p99_us?: number;
}

export interface LoadedServer {
  readonly pid: number;
  readonly port: number;
}

/**
 * Runs zkload with its connections spread evenly over the servers.
 *
 * @throws Error if a request fails, a connection is lost, or replies arrive out of order.
 */
export async function runLoad(program: string, servers: readonly LoadedServer[], load: Load): Promise<LoadResult> {
  const options = {
    h: servers.map(({ port }) => `127.0.0.1:${port}`).join(","),
    p: servers.map(({ pid }) => pid).join(","),
    c: load.connections,
    w: load.window,
    t: load.seconds,
    r: load.readPercent,
    s: load.sizeBytes,
    k: load.znodes ?? 1000,
    u: load.leadInSeconds,
    R: load.ratePerSecond,
    o: load.creates === true ? "create" : undefined,
    e: load.certificate,
  };
  const args = Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : [`-${name}`, String(value)],
  );
  const { stdout } = await run(program, [...args, "-j"]);
  return JSON.parse(stdout) as LoadResult;
}
