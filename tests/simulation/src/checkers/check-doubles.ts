import { ErrorCode, errorName, zxidHex } from "@vivarium/core/protocol";
import type { SessionDouble } from "../workload/session-double.ts";
import type { Truth } from "./truth.ts";
import { violation } from "./violation.ts";

/** Errors that any request may get when its session expires or moves. */
const ENDS: readonly number[] = [ErrorCode.SESSIONEXPIRED, ErrorCode.SESSIONMOVED];

/** Checks that each reply matches its request, even when two connections share a session and use the same xids. */
export function checkDoubles(doubles: readonly SessionDouble[], committedHistory: Truth): void {
  for (const { name, answers } of doubles) {
    for (const { ask, reply } of answers) {
      const made = committedHistory.get(reply.zxid)?.effects.map(({ path }) => path) ?? [];
      const isRight = reply.err === ask.err && (ask.creates === null || made.includes(ask.creates));
      if (isRight || ENDS.includes(reply.err)) continue;
      const wanted = ask.creates === null ? errorName(ask.err) : `the creation of ${ask.creates}`;
      const got = `${errorName(reply.err)} at 0x${zxidHex(reply.zxid)}, which is ${made.join(", ") || "no change"}`;
      committedHistory.report(
        violation("a reply matches its request", `${name} got ${got}, instead of ${wanted}`, name),
      );
    }
  }
}
