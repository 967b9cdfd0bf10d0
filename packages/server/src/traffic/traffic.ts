import type { BorrowedReader } from "@vivarium/core/jute";
import type { TxnBody, Zxid } from "@vivarium/core/protocol";
import type { Clock, Logger, Random, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import type { Read, TrafficHost, TrafficMonitor } from "../requests/index.ts";
import type { ServerEnvironment } from "../service/index.ts";
import { NamespaceBytes } from "./namespace-bytes.ts";
import type { RequestHook, RequestOutcome } from "./request-hook.ts";
import { type RequestSpan, Spans } from "./spans.ts";
import { type Top, type TopOptions, TopSample } from "./top-sample.ts";

interface TrafficOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** For tests: replaces the number of namespaces with separate metrics. */
  readonly maxNamespaces?: number;
}

/**
 * Runs the per-request features of one server. The same instance is used across role changes.
 *
 *   onRequest ─► each RequestHook (sampling, tracing) ─► … ─► onResponse ─► the hooks' callbacks
 *   read, applied ─► NamespaceBytes
 */
export class Traffic implements TrafficMonitor {
  readonly #options: TrafficOptions;
  #hooks: readonly RequestHook[] = [];
  /** Outcome callbacks by request. A WeakMap, because a request on a lost connection is never answered. */
  readonly #outcomeCallbacks = new WeakMap<PendingRequest, ((outcome: RequestOutcome) => void)[]>();
  #stats: ServerStats | undefined;
  #namespaces: NamespaceBytes | undefined;
  #spans: Spans | undefined;
  #nextReport: Timer | undefined;

  constructor(options: TrafficOptions) {
    this.#options = options;
  }

  /** Returns a server environment with this monitor installed. */
  installIn(environment: ServerEnvironment): ServerEnvironment {
    return { ...environment, traffic: this };
  }

  /** Enables tracing. Call it before the server starts serving. */
  sendSpans(send: (span: RequestSpan) => void): void {
    const { config, clock, random } = this.#options;
    this.#spans = new Spans({ sampleRate: config.otlpSampleRate, clock, random, send });
    this.#hooks = [...this.#hooks, this.#spans];
  }

  /**
   * Starts sampling requests.
   * @returns a function that stops sampling and returns the result
   */
  sample(options: TopOptions): () => Top {
    const sample = new TopSample(options, this.#options.random);
    this.#hooks = [...this.#hooks, sample];
    return () => {
      this.#hooks = this.#hooks.filter((hook) => hook !== sample);
      return sample.top();
    };
  }

  /** The number of active request hooks. */
  get hookCount(): number {
    return this.#hooks.length;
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

  get acceptsTraceContext(): boolean {
    return this.#spans !== undefined;
  }

  beginTerm(host: TrafficHost): Read {
    const { config, maxNamespaces } = this.#options;
    this.#stats = host.stats;
    if (config.pathStatsEnabled && this.#nextReport === undefined) this.#reportIn(config.pathStatsFirstMs);
    if (config.namespaceMetricsEnabled) this.#namespaces = new NamespaceBytes(host, maxNamespaces);
    return this.#namespaces?.wrapRead(host.read) ?? host.read;
  }

  releaseTree(): void {
    this.#namespaces = undefined;
  }

  traced(connection: ClientConnection, xid: number, traceParent: string): void {
    this.#spans?.traced(connection, xid, traceParent);
  }

  onRequest(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader): void {
    if (this.#hooks.length > 0) this.#runHooks(connection, request, reader);
  }

  applied(body: TxnBody): void {
    this.#namespaces?.applied(body);
  }

  onResponse(request: PendingRequest, err: number, zxid: Zxid): void {
    if (this.#hooks.length > 0) this.#reportOutcome(request, err, zxid);
  }

  #runHooks(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader): void {
    for (const hook of this.#hooks) {
      const callback = hook.onRequest(connection, request, reader);
      if (callback !== undefined)
        this.#outcomeCallbacks.set(request, [...(this.#outcomeCallbacks.get(request) ?? []), callback]);
    }
  }

  #reportOutcome(request: PendingRequest, err: number, zxid: Zxid): void {
    const callbacks = this.#outcomeCallbacks.get(request);
    if (callbacks === undefined) return;
    // The dispatcher reuses the request object for the next read.
    this.#outcomeCallbacks.delete(request);
    for (const callback of callbacks) callback({ err, zxid, replyBytes: this.#stats?.lastResponseBytes ?? 0 });
  }
}
