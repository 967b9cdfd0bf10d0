// The lines rateLimit.X, each a short sentence.

import { pathProblem } from "@vivarium/core/protocol";
import { place, type Readings } from "./readings.ts";

/** A line `rateLimit.NAME=500 writes below /app for sasl:*`. */
export interface RateRule {
  readonly name: string;
  readonly perSecond: number;
  readonly of: "requests" | "reads" | "writes";
  /** The root of the subtree. */
  readonly below: string;
  /** `scheme:name`; `scheme:*` or `*` where each has that rate for himself; undefined where all share it. */
  readonly who: string | undefined;
}

const RULE = /^([1-9]\d{0,8})(?:\s+(requests|reads|writes))?(?:\s+below\s+(\S+))?(?:\s+for\s+(\*|[\w.-]+:.+))?$/;

export function readRateRules({ patterned, errors }: Readings): RateRule[] {
  return patterned.flatMap(({ name, part, given }) => {
    if (name !== "rateLimit.X") return [];
    const [, rate, of = "requests", below = "/", who] = RULE.exec(given.value.trim()) ?? [];
    if (rate !== undefined && pathProblem(below) === undefined)
      return [{ name: part, perSecond: Number(rate), of: of as RateRule["of"], below, who }];
    const hint =
      "Write how many a second, and then, as far as needed, of what, where and for whom: 500 writes below /app for digest:bob.";
    errors.push({ ...place(given), message: `"${given.value}" cannot be used`, hint });
    return [];
  });
}
