import type { Reader } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { Clock, Logger, Random, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type {
  ClientConnection,
  PendingRequest,
  Read,
  ServerPorts,
  ServerStats,
  TrafficHost,
  TrafficWatch,
} from "../service/index.ts";
import { NamespaceBytes } from "./namespace-bytes.ts";
import type { Onlooker, Outcome } from "./onlooker.ts";
import { RateLimits } from "./rate-limits.ts";
import { type RequestSpan, Spans } from "./spans.ts";
import { type Top, type TopOptions, TopSample } from "./top-sample.ts";

interface TrafficOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Runs the per-request features of one server, across all its terms.
 *
 *   onRequest ─► RateLimits ─► each RequestHook (sampling, tracing) ─► … ─► onResponse ─► the hooks' callbacks
 *   read, applied ─► NamespaceBytes
 */
export class Traffic implements TrafficWatch {
  readonly #options: TrafficOptions;
  #onlookers: readonly Onlooker[] = [];
  /** Outcome callbacks by request. A WeakMap, because a request on a lost connection is never answered. */
  readonly #awaited = new WeakMap<PendingRequest, ((outcome: Outcome) => void)[]>();
  #stats: ServerStats | undefined;
  #rates: RateLimits | undefined;
  #namespaces: NamespaceBytes | undefined;
  #spans: Spans | undefined;
  #nextReport: Timer | undefined;

  constructor(options: TrafficOptions) {
    this.#options = options;
  }

  /** Returns a server environment with this monitor installed. */
  watching(ports: ServerPorts): ServerPorts {
    const onApplied: ServerPorts["onApplied"] = (txn, tree) => {
      this.#namespaces?.applied(txn.body);
      ports.onApplied?.(txn, tree);
    };
    return { ...ports, traffic: this, onApplied };
  }

  /** Enables tracing. Call it before the server starts serving. */
  sendSpans(send: (span: RequestSpan) => void): void {
    const { config, clock, random } = this.#options;
    this.#spans = new Spans({ sampleRate: config.otlpSampleRate, clock, random, send });
    this.#onlookers = [...this.#onlookers, this.#spans];
  }

  /**
   * Starts sampling requests.
   * @returns a function that stops sampling and returns the result
   */
  sample(options: TopOptions): () => Top {
    const sample = new TopSample(options, this.#options.random);
    this.#onlookers = [...this.#onlookers, sample];
    return () => {
      this.#onlookers = this.#onlookers.filter((one) => one !== sample);
      return sample.top();
    };
  }

  /** The number of active request hooks. */
  get onlookers(): number {
    return this.#onlookers.length;
  }

  /** Stops the periodic report. */
  close(): void {
    this.#nextReport?.cancel();
  }

  #reportIn(delayMs: number): void {
    const { config, clock, logger } = this.#options;
    const { pathStatsMaxDepth: depth, pathStatsRows: rows, pathStatsSampleRate: sampleRate } = config;
    const end = this.sample({ depth, rows, sampleRate, by: "requests" });
    const report = () => {
      const { paths, clients } = end();
      for (const { name, ...counts } of paths) logger.info("a busy path", { path: name, ...counts });
      for (const { name, ...counts } of clients) logger.info("a busy client", { client: name, ...counts });
      this.#reportIn(config.pathStatsIntervalMs);
    };
    this.#nextReport = clock.setTimer(delayMs, report, { background: true });
  }

  // TrafficMonitor

  get takesTraces(): boolean {
    return this.#spans !== undefined;
  }

  beginTerm(host: TrafficHost): Read {
    const { config } = this.#options;
    this.#stats = host.stats;
    if (config.pathStatsEnabled && this.#nextReport === undefined) this.#reportIn(config.pathStatsFirstMs);
    if (config.rateRules.length > 0) this.#rates = new RateLimits(host, this.#options);
    if (config.countsNamespaces) this.#namespaces = new NamespaceBytes(host.stats, config.maxNamespaces);
    return this.#namespaces?.counting(host.read) ?? host.read;
  }

  traced(connection: ClientConnection, xid: number, traceParent: string): void {
    this.#spans?.traced(connection, xid, traceParent);
  }

  asked(connection: ClientConnection, request: PendingRequest, reader: Reader, nowMs: number): void {
    this.#rates?.asked(connection, request, reader, nowMs);
    if (this.#onlookers.length > 0) this.#show(connection, request, reader);
  }

  answered(request: PendingRequest, err: number, zxid: Zxid): void {
    if (this.#onlookers.length > 0) this.#tell(request, err, zxid);
  }

  #show(connection: ClientConnection, request: PendingRequest, reader: Reader): void {
    for (const onlooker of this.#onlookers) {
      const told = onlooker.asked(connection, request, reader);
      if (told !== undefined) this.#awaited.set(request, [...(this.#awaited.get(request) ?? []), told]);
    }
  }

  #tell(request: PendingRequest, err: number, zxid: Zxid): void {
    const waiting = this.#awaited.get(request);
    if (waiting === undefined) return;
    // The dispatcher reuses the request object for the next read.
    this.#awaited.delete(request);
    for (const told of waiting) told({ err, zxid, replyBytes: this.#stats?.lastResponseBytes ?? 0 });
  }
}
