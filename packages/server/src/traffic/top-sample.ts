/**
 * Which subtrees and which clients keep a server busy, from a sample of its requests. At first each is looked at, then every second
 * one on the average, every fourth and so on, and counts for as many: so a quiet server is told exactly, and a busy one pays for
 * some thousand requests however many there are. The gaps are drawn by lot, for clients ask in rhythms.
 */
import type { Reader } from "@vivarium/core/jute";
import { OpCode, sessionHex } from "@vivarium/core/protocol";
import type { Random } from "@vivarium/core/runtime";
import { type ClientConnection, isWrite, type PendingRequest } from "../service/index.ts";
import { identityOf, nameOf, type Onlooker, type Outcome, pathsOf, shortened } from "./onlooker.ts";

/** Estimates for the whole time of the sample. Each part of a multi counts. */
export interface TopRow {
  /** A path with all below it; or a client's address, session and identity. */
  readonly name: string;
  reads: number;
  writes: number;
  /** Of requests and replies. */
  bytes: number;
}

/** The heaviest first. */
export interface Top {
  readonly paths: TopRow[];
  readonly clients: TopRow[];
}

export interface TopOptions {
  /** Deeper paths count for their ancestor at this depth. */
  readonly depth: number;
  readonly rows: number;
  readonly by: "requests" | "reads" | "writes" | "bytes";
  /** The share of requests with which it begins, above 0. Default: all. */
  readonly sampleRate?: number;
}

/** After so many the gaps double. */
const SAMPLES_PER_STRIDE = 2000;
const MAX_STRIDE = 2 ** 30;
/** Of each kind; beyond, the lighter half is forgotten. */
const MAX_ROWS = 4000;

export class TopSample implements Onlooker {
  readonly #options: TopOptions;
  readonly #random: Random;
  readonly #paths = new Map<string, TopRow>();
  readonly #clients = new Map<string, TopRow>();
  #stride: number;
  #samples = 0;
  /** Requests since the last that was looked at, and at which the next is. */
  #passed = 0;
  #gap = 1;

  constructor(options: TopOptions, random: Random) {
    this.#options = options;
    this.#random = random;
    this.#stride = Math.round(1 / (options.sampleRate ?? 1));
  }

  asked(connection: ClientConnection, request: PendingRequest, reader: Reader) {
    if (request.type === OpCode.ping || ++this.#passed < this.#gap) return undefined;
    const weight = this.#passed;
    this.#passed = 0;
    if (++this.#samples % SAMPLES_PER_STRIDE === 0) this.#stride *= 2;
    this.#gap = 1 + this.#random.int(2 * Math.min(this.#stride, MAX_STRIDE) - 1);
    return this.#count(connection, request, pathsOf(request.type, reader), weight);
  }

  #count(connection: ClientConnection, { type, size }: PendingRequest, paths: string[], weight: number) {
    const who = `${connection.peer} 0x${sessionHex(connection.sessionId)} ${nameOf(identityOf(connection))}`;
    const client = this.#row(this.#clients, who);
    const rows = paths.flatMap((path) => [
      client,
      this.#row(this.#paths, path.split("/", this.#options.depth + 1).join("/")),
    ]);
    for (const row of rows) row[isWrite(type) ? "writes" : "reads"] += weight;
    return ({ replyBytes }: Outcome) => {
      for (const row of rows) row.bytes += Math.round((weight * (size + replyBytes)) / paths.length);
    };
  }

  #row(rows: Map<string, TopRow>, text: string): TopRow {
    if (rows.size >= MAX_ROWS) for (const { name } of this.#sorted(rows).slice(MAX_ROWS / 2)) rows.delete(name);
    const name = shortened(text);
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
