// Parses the durations and points in time on the command line.

import type { Zxid } from "@vivarium/core/protocol";
import { type CommandLine, UsageError } from "../command-line.ts";

const MS_BY_UNIT = new Map(Object.entries({ ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }));

function durationMs(text: string): number | undefined {
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?)([a-z]+)$/.exec(text) ?? [];
  const unitMs = MS_BY_UNIT.get(unit);
  return unitMs === undefined ? undefined : Math.round(Number(number) * unitMs);
}

/** Reads an option such as `--max-age 6h`. @throws UsageError */
export function readDurationMs(line: CommandLine, option: string): number | undefined {
  const text = line.value(option);
  if (text === undefined) return undefined;
  const ms = durationMs(text);
  if (ms !== undefined) return ms;
  throw new UsageError(`--${option} ${text}: expected a number and a unit, such as 90s, 15m, 6h or 2d.`);
}

/** A point in the transaction history: a zxid, or a time according to the leader's clock. */
export type Point = { readonly zxid: Zxid } | { readonly wallMs: number };

/**
 * Parses a zxid, a time, or a duration before `nowMs`.
 * @throws UsageError
 */
export function readPoint(text: string, nowMs = Date.now()): Point {
  if (/^0x[0-9a-f]+$/i.test(text) && Number.isSafeInteger(Number(text))) return { zxid: Number(text) };
  const ageMs = durationMs(text) ?? Number.NaN;
  const wallMs = new Date(/^\d{4}-\d\d-\d\d/.test(text) ? text : nowMs - ageMs).getTime();
  // A zxid without its 0x, as in the file name log.10000001d, would be an age that reaches back before 1970.
  if (Number.isNaN(ageMs) ? !Number.isNaN(wallMs) : wallMs >= 0) return { wallMs };
  throw new UsageError(
    `invalid point in time "${text}": expected a zxid such as 0x1a0000002f, a time such as 2026-12-19T03:00Z, or an age such as 90s, 15m, 1h or 2d.`,
  );
}
