import type { EventLoop } from "./event-loop.ts";

export type EventKind =
  | "seed"
  | "server"
  | "log"
  | "fault"
  | "crash"
  | "net"
  | "disk"
  | "backup"
  | "commit"
  | "session"
  | "call"
  | "reply"
  | "watch"
  | "phase"
  | "check";

export interface TraceLine {
  readonly atMs: number;
  readonly source: string;
  readonly kind: EventKind;
  readonly message: string;
}

const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/**
 * The event log of a run. Each line has the simulated time in seconds, the source (s1 for a server, c1 for a client, -
 * for the simulator), the kind of event and a description.
 *
 * All lines and all numbers passed to `mix` feed one hash, so two runs with equal hashes behaved identically.
 */
export class Trace {
  readonly lines: TraceLine[] = [];
  readonly #loop: EventLoop;
  readonly #print: ((line: string) => void) | undefined;
  #high = FNV_OFFSET | 0;
  #low = FNV_PRIME | 0;

  constructor(loop: EventLoop, print?: (line: string) => void) {
    this.#loop = loop;
    this.#print = print;
  }

  add(source: string, kind: EventKind, message: string): void {
    const line = { atMs: this.#loop.elapsedMs, source, kind, message };
    this.lines.push(line);
    this.mix(line.atMs);
    for (let i = 0; i < message.length; i++) this.#mixInt(message.charCodeAt(i));
    this.#print?.(formatLine(line));
  }

  /** Adds a number to the hash without adding a line. */
  mix(value: number): void {
    this.#mixInt(value * 16);
    this.#mixInt(value / 0x1000_0000);
  }

  #mixInt(value: number): void {
    this.#high = Math.imul(this.#high ^ value, FNV_PRIME);
    this.#low = Math.imul(this.#low + value, 0x5bd1e995) ^ (this.#low >>> 13);
  }

  get hash(): string {
    return hex(this.#high) + hex(this.#low);
  }
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, "0");
}

export function formatLine({ atMs, source, kind, message }: TraceLine): string {
  return `t=${(atMs / 1000).toFixed(4).padStart(8, "0")} ${source.padEnd(3)} ${kind.padEnd(7)} ${message}`;
}
