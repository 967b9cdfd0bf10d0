/** Raw requests for write resolution. */
import assert from "node:assert/strict";
import { decode, encode } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, OpenStreamRequest, OpenStreamResponse } from "@vivarium/core/protocol";
import type { Reply } from "./raw-client.ts";
import { type Request, raw } from "./requests.ts";

export function openStream(anchorZxid = 0, maxReplyBytes = 1 << 20): Request {
  return raw(ExtendedOp.openStream, encode(OpenStreamRequest, { anchorZxid, maxReplyBytes }));
}

/** The outcomes in a successful reply to openStream, as the replies that they stand for. */
export function outcomesOf(reply: Reply): Reply[] | "unknown" {
  assert.equal(reply.err, ErrorCode.OK);
  const { isKnown, outcomes } = decode(OpenStreamResponse, reply.body);
  if (!isKnown) return "unknown";
  return outcomes.map(({ body, ...header }) => ({ kind: "reply", ...header, body: body ?? new Uint8Array(0) }));
}
