/** Classifies a server's errors without reading their messages. */
import { basename } from "node:path";
import { zxidHex } from "@vivarium/core/protocol";
import type { LogRecord } from "@vivarium/core/runtime";
import { type DamagedDataError, LogGapError } from "@vivarium/server/internal/storage";

/** Describes damage for the `fails` pattern of a mutant, such as "damage in log.7 (gap from 0x2 to 0x6)". */
export function describeDamage(error: DamagedDataError): string {
  const range =
    error instanceof LogGapError ? ` from 0x${zxidHex(error.gap.after)} to 0x${zxidHex(error.gap.through)}` : "";
  return `damage in ${basename(error.file)} (${error.damage}${range})`;
}

/** Whether a logged error has the fields of a digest mismatch, a digest comparison or an open digest alarm. */
export function isDigestError({ fields }: LogRecord): boolean {
  return "zxid" in fields && ["expected", "digest", "state"].some((name) => name in fields);
}
