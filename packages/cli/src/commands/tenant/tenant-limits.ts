import type { TenantLimits, TenantUsage } from "@vivarium/core/protocol";
import { type CommandLine, UsageError } from "../../command-line.ts";

const BYTE_UNITS = new Map(
  Object.entries({ "": 1, b: 1, kb: 1e3, mb: 1e6, gb: 1e9, kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30 }),
);
const NO_UNITS = new Map([["", 1]]);

/**
 * Reads `--znodes`, `--bytes` and `--rate`, and returns a function that applies them to a tenant's limits.
 * @throws UsageError
 */
export function readLimits(line: CommandLine): (current: TenantLimits) => TenantLimits {
  const changes = (["znodes", "bytes", "rate"] as const).flatMap((name) =>
    line.values(name).map((text) => [name, parseLimit(name, text)] as const),
  );
  return (current) =>
    Object.fromEntries(
      Object.entries({ ...current, ...Object.fromEntries(changes) }).filter(([, limit]) => limit !== undefined),
    );
}

function parseLimit(name: keyof TenantLimits, text: string): number | undefined {
  if (text === "none") return undefined;
  const [, digits, unit = ""] = /^(\d{1,15}) ?([a-z]{0,3})$/.exec(text.toLowerCase()) ?? [];
  const limit = Number(digits) * ((name === "bytes" ? BYTE_UNITS : NO_UNITS).get(unit) ?? Number.NaN);
  if (Number.isSafeInteger(limit) && limit > 0) return limit;
  const units = name === "bytes" ? " with an optional unit (KB, MB, GB, KiB, MiB or GiB)" : "";
  throw new UsageError(`--${name} takes a positive integer${units}, or none, but got "${text}".`);
}

/** Returns a sentence for each limit that the subtree already exceeds. */
export function exceededLimits(usage: Pick<TenantUsage, "znodes" | "bytes">, limits: TenantLimits): string[] {
  return (["znodes", "bytes"] as const)
    .filter((name) => usage[name] > (limits[name] ?? Number.POSITIVE_INFINITY))
    .map((name) => `The subtree has ${usage[name]} ${name}, more than the limit. Writes that add ${name} now fail.`);
}
