import { ErrorCode, errorName, zxidHex } from "@vivarium/core/protocol";
import type { DuplicateSession } from "../workload/duplicate-session.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { violation } from "./violation.ts";

/** Errors that any request may get when its session expires or moves. */
const SESSION_ERRORS: readonly number[] = [ErrorCode.SESSIONEXPIRED, ErrorCode.SESSIONMOVED];

/** Checks that each reply matches its request, even when two connections share a session and use the same xids. */
export function checkDuplicateSessions(
  duplicates: readonly DuplicateSession[],
  committedHistory: CommittedHistory,
): void {
  for (const { name, results } of duplicates) {
    for (const { probe, reply } of results) {
      const changedPaths = committedHistory.get(reply.zxid)?.effects.map(({ path }) => path) ?? [];
      const isRight = reply.err === probe.err && (probe.creates === null || changedPaths.includes(probe.creates));
      if (isRight || SESSION_ERRORS.includes(reply.err)) continue;
      const expected = probe.creates === null ? errorName(probe.err) : `the creation of ${probe.creates}`;
      const actual = `${errorName(reply.err)} at 0x${zxidHex(reply.zxid)}, which is ${changedPaths.join(", ") || "no change"}`;
      committedHistory.report(
        violation("a reply matches its request", `${name} got ${actual}, instead of ${expected}`, name),
      );
    }
  }
}
