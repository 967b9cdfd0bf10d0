/** Replies to a write. Call it after its transaction is applied and before the next one is. */
import { invariant } from "@vivarium/core/base";
import { ErrorCode, ExtendedOp, OpCode, type Zxid } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/receive-buffer.ts";
import { type TxnResult, writeResult } from "../tree/index.ts";
import type { WriteHost } from "./write-path.ts";

export function replyToWrite(
  server: WriteHost,
  waiting: { connection: ClientConnection | null; request: PendingRequest | null },
  applied: { zxid: Zxid; result: TxnResult },
): void {
  const { connection, request } = waiting;
  if (connection === null || request === null) return;
  if (request.audited !== null) server.audit?.recordResult(request.audited, applied.result);
  if (connection.state !== "open") {
    server.dispatcher.admission.orphanEnded(request);
    server.stats.staleReplies++;
    return;
  }
  invariant(connection.receiveBuffer.pending.shift() === request, "a session's writes are answered in order");
  server.meter.dequeued(request.type, connection.receiveBuffer.pending.length);
  const { zxid } = applied;
  const result = request.plan === null ? applied.result : request.plan.resultOf(applied.result);
  const at = connection.sendBuffer.beginReply();
  const { out } = connection.sendBuffer;
  const err =
    request.type === ExtendedOp.openStream && server.extensions !== null
      ? server.extensions.streams.writeReply(connection, applied, out)
      : writeResult(out, server.tree.nodes, request.type, result);
  if (err === ErrorCode.SESSIONMOVED) {
    out.truncate(at);
    // Close first: `answered` would reply to the reads behind this write, which itself gets no reply.
    connection.close("the session moved to another connection");
    server.answered(connection, request, zxid);
    return;
  }
  connection.sendBuffer.finishReply(at, request.xid, zxid, err, request.xidRest);
  server.dispatcher.traffic?.onResponse(request, err, zxid);
  server.answered(connection, request, zxid);
  if (request.type === OpCode.closeSession) connection.close("closed by its client");
}
