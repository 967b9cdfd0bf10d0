// Parses the rateLimit.X rules.

import { pathProblem } from "@vivarium/core/protocol";
import { type ConfigInput, locationOf } from "./config-input.ts";

/** A rule such as `rateLimit.NAME=500 writes below /app for sasl:*`. */
export interface RateRule {
  readonly name: string;
  readonly perSecond: number;
  readonly of: "requests" | "reads" | "writes";
  /** The root of the subtree. */
  readonly below: string;
  /**
   * The identity that the rule applies to, as `scheme:name`. With `scheme:*` or `*`, each identity has a separate
   * limit. If undefined, all clients but the superuser share the limit.
   */
  readonly identity: string | undefined;
}

const RULE = /^([1-9]\d{0,8})(?:\s+(requests|reads|writes))?(?:\s+below\s+(\S+))?(?:\s+for\s+(\*|[\w.-]+:.+))?$/;

export function readRateRules({ patterned, errors }: ConfigInput): RateRule[] {
  return patterned.flatMap(({ name, part, given }) => {
    if (name !== "rateLimit.X") return [];
    const [, rate, of = "requests", below = "/", identity] = RULE.exec(given.value.trim()) ?? [];
    if (rate !== undefined && pathProblem(below) === undefined)
      return [{ name: part, perSecond: Number(rate), of: of as RateRule["of"], below, identity }];
    const hint =
      "Write RATE [requests|reads|writes] [below PATH] [for IDENTITY], for example 500 writes below /app for digest:bob.";
    errors.push({ ...locationOf(given), message: `"${given.value}" cannot be used`, hint });
    return [];
  });
}
