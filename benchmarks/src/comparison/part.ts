import type { Figure } from "../../../packages/cli/dist/load-generator/index.js";
import type { Contender, Role } from "./contender.ts";

/** The size of a benchmark run. */
export interface Scale {
  /** Number of rounds per suite. Slow suites run fewer. */
  readonly turns: number;
  /** Duration of each load, excluding one second of warm-up. */
  readonly seconds: number;
  /** Duration of the load that creates znodes while snapshots are written. */
  readonly createSeconds: number;
  readonly znodes: number;
  readonly sessions: number;
  readonly children: number;
}

export const scales = {
  full: { turns: 3, seconds: 3, createSeconds: 30, znodes: 1_000_000, sessions: 10_000, children: 100_000 },
  quick: { turns: 1, seconds: 1, createSeconds: 6, znodes: 100_000, sessions: 2_000, children: 10_000 },
} as const satisfies Record<string, Scale>;

/** One data series of a plot. */
export interface Line {
  readonly plot: string;
  /** Distinguishes several series of the same target. */
  readonly name: string;
  readonly points: readonly (readonly [x: number, y: number])[];
}

/** The context in which a suite runs one round on one target. */
export interface Stage {
  readonly part: string;
  readonly contender: Contender;
  /** The server on which client-side code is compared. It is the same for all targets. */
  readonly common: Pick<Contender, "start" | "remove">;
  readonly scale: Scale;
  /** Path of the zkload executable. */
  readonly zkload: string;
  record(figure: Figure): void;
  draw(line: Line): void;
  remark(text: string): void;
  /** Sets the text of the progress line. */
  doing(text: string): void;
}

/** A benchmark suite: a group of related measurements, and the targets to which it applies. */
export interface Part {
  readonly name: string;
  readonly about: string;
  readonly roles: readonly Role[];
  turns(scale: Scale): number;
  run(stage: Stage): Promise<void>;
}

export const everyTurn = ({ turns }: Scale): number => turns;
/** The number of rounds for suites that take minutes. */
export const fewerTurns = ({ turns }: Scale): number => Math.ceil(turns / 2);
export const oneTurn = (): number => 1;
