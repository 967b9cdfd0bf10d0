import type { BorrowedReader } from "@vivarium/core/jute";
import { OpCode, sessionHex } from "@vivarium/core/protocol";
import type { Random } from "@vivarium/core/runtime";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import { identityOf, isWrite, nameOf, pathsOf } from "../requests/index.ts";
import { type RequestHook, type RequestOutcome, truncatedCopy } from "./request-hook.ts";

/** Estimated totals for the sampling period. Each operation of a multi counts. */
export interface TopRow {
  /** The path of a subtree, or a client's address, session and identity. */
  readonly name: string;
  reads: number;
  writes: number;
  /** Bytes of requests and replies. */
  bytes: number;
}

/** The busiest paths and clients, in descending order. */
export interface Top {
  readonly paths: TopRow[];
  readonly clients: TopRow[];
}

export interface TopOptions {
  /** Deeper paths count for their ancestor at this depth. */
  readonly depth: number;
  readonly rows: number;
  readonly by: "requests" | "reads" | "writes" | "bytes";
  /** The initial fraction of requests to sample, above 0. Default: 1. */
  readonly sampleRate?: number;
}

/** The average number of requests between two samples (the stride) doubles after this many samples. */
const SAMPLES_PER_STRIDE = 2000;
const MAX_STRIDE = 2 ** 30;
/** The maximum rows for paths and for clients. At the limit, the less busy half is discarded. */
const MAX_ROWS = 4000;

/**
 * Finds the busiest subtrees and clients by adaptive sampling. It starts with every request, then takes every second on
 * average, every fourth, and so on, and weights each sample accordingly. A quiet server is measured exactly, and a busy
 * one inspects only a few thousand requests. The gaps are random, because clients send requests in periodic patterns.
 */
export class TopSample implements RequestHook {
  readonly #options: TopOptions;
  readonly #random: Random;
  readonly #paths = new Map<string, TopRow>();
  readonly #clients = new Map<string, TopRow>();
  #stride: number;
  #samples = 0;
  /** The requests since the last sample, and the count at which the next sample is taken. */
  #requestsSinceSample = 0;
  #gap = 1;

  constructor(options: TopOptions, random: Random) {
    this.#options = options;
    this.#random = random;
    this.#stride = Math.round(1 / (options.sampleRate ?? 1));
  }

  onRequest(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader) {
    if (request.type === OpCode.ping || ++this.#requestsSinceSample < this.#gap) return undefined;
    const weight = this.#requestsSinceSample;
    this.#requestsSinceSample = 0;
    if (++this.#samples % SAMPLES_PER_STRIDE === 0) this.#stride *= 2;
    this.#gap = 1 + this.#random.int(2 * Math.min(this.#stride, MAX_STRIDE) - 1);
    return this.#count(connection, request, pathsOf(request.type, reader), weight);
  }

  #count(connection: ClientConnection, { type, size }: PendingRequest, paths: string[], weight: number) {
    const clientName = `${connection.peer} 0x${sessionHex(connection.sessionId)} ${nameOf(identityOf(connection))}`;
    const client = this.#row(this.#clients, clientName);
    const rows = paths.flatMap((path) => [
      client,
      this.#row(this.#paths, path.split("/", this.#options.depth + 1).join("/")),
    ]);
    for (const row of rows) row[isWrite(type) ? "writes" : "reads"] += weight;
    return ({ replyBytes }: RequestOutcome) => {
      for (const row of rows) row.bytes += Math.round((weight * (size + replyBytes)) / paths.length);
    };
  }

  #row(rows: Map<string, TopRow>, text: string): TopRow {
    if (rows.size >= MAX_ROWS) for (const { name } of this.#sorted(rows).slice(MAX_ROWS / 2)) rows.delete(name);
    const name = truncatedCopy(text);
    const row = rows.get(name) ?? { name, reads: 0, writes: 0, bytes: 0 };
    rows.set(name, row);
    return row;
  }

  #sorted(rows: Map<string, TopRow>): TopRow[] {
    const { by } = this.#options;
    const weightOf = (row: TopRow) => (by === "requests" ? row.reads + row.writes : row[by]);
    return [...rows.values()].sort((a, b) => weightOf(b) - weightOf(a));
  }

  top(): Top {
    const { rows } = this.#options;
    return { paths: this.#sorted(this.#paths).slice(0, rows), clients: this.#sorted(this.#clients).slice(0, rows) };
  }
}
