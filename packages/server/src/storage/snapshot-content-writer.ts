import { internalSizes } from "@vivarium/core/base";
import { vector, type Writer } from "@vivarium/core/jute";
import { ACL, type SnapshotSource } from "@vivarium/core/protocol";
import { END_MARK } from "./snapshot-format.ts";

const ACLS = vector(ACL);

/**
 * Writes the part of a snapshot that is common to files and SNAP syncs: sessions, ACL table, nodes, and the terminating
 * ustring "/". Yields whenever the writer holds a full slice, which the caller must consume. The last slice remains in
 * the writer when the generator finishes.
 */
export function* writeContent(writer: Writer, source: SnapshotSource): Generator<void, void, void> {
  yield* writeTables(writer, source);
  while (source.writeNodes(writer, internalSizes.snapshotSliceBytes)) yield;
  writer.raw(END_MARK);
}

/** Writes the session table and the ACL table. Both are copied first, because they may change between slices. */
function* writeTables(writer: Writer, source: SnapshotSource): Generator<void, void, void> {
  const sessions = [...source.sessions];
  const acls = [...source.acls];
  writer.int(sessions.length);
  for (const [sessionId, timeoutMs] of sessions) {
    writer.long(sessionId);
    writer.int(timeoutMs);
    if (writer.length >= internalSizes.snapshotSliceBytes) yield;
  }
  writer.int(acls.length);
  for (const [aclId, acl] of acls) {
    writer.number(aclId);
    ACLS.write(writer, [...acl]);
    if (writer.length >= internalSizes.snapshotSliceBytes) yield;
  }
}
