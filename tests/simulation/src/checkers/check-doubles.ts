/** A reply is of its own request, also where two speak for one session and count alike. */
import { ErrorCode, errorName, zxidHex } from "@vivarium/core/protocol";
import type { SessionDouble } from "../workload/session-double.ts";
import type { Truth } from "./truth.ts";
import { violation } from "./violation.ts";

/** What any request may be answered with when its session ends. */
const ENDS: readonly number[] = [ErrorCode.SESSIONEXPIRED, ErrorCode.SESSIONMOVED];

export function checkDoubles(doubles: readonly SessionDouble[], truth: Truth): void {
  for (const { name, answers } of doubles) {
    for (const { ask, reply } of answers) {
      const made = truth.get(reply.zxid)?.effects.map(({ path }) => path) ?? [];
      const isRight = reply.err === ask.err && (ask.creates === null || made.includes(ask.creates));
      if (isRight || ENDS.includes(reply.err)) continue;
      const wanted = ask.creates === null ? errorName(ask.err) : `the creation of ${ask.creates}`;
      const got = `${errorName(reply.err)} at 0x${zxidHex(reply.zxid)}, which is ${made.join(", ") || "no change"}`;
      truth.report(violation("a reply is of its own request", `${name} got ${got}, instead of ${wanted}`, name));
    }
  }
}
