/** Classifies a server's errors without depending on their wording. */
import { basename } from "node:path";
import { zxidHex } from "@vivarium/core/protocol";
import type { LogRecord } from "@vivarium/core/runtime";
import { DIGEST_ERRORS } from "@vivarium/server/internal/service";
import { type DamagedDataError, LogGapError } from "@vivarium/server/internal/storage";

/** Describes damage for the `fails` pattern of a mutant, such as "damage in log.7 (gap from 0x2 to 0x6)". */
export function describeDamage(error: DamagedDataError): string {
  const range =
    error instanceof LogGapError ? ` from 0x${zxidHex(error.gap.after)} to 0x${zxidHex(error.gap.through)}` : "";
  return `damage in ${basename(error.file)} (${error.damage}${range})`;
}

/** Whether a logged error reports a digest mismatch or an open digest alarm. */
export function isDigestError({ message }: LogRecord): boolean {
  return message === DIGEST_ERRORS.mismatch || message === DIGEST_ERRORS.alarm;
}

/** Whether a logged error names one of these corrupt logs. A leader finds the corruption when it reads one for a learner. */
export function isCorruptLogError({ fields }: LogRecord, paths: ReadonlySet<string>): boolean {
  return paths.has(String(fields?.["file"]));
}
