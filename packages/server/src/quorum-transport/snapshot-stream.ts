/**
 * The snapshot that follows SNAP. It has the content of a snapshot file without the header and checksums, and ends with
 * a signature.
 */
import { ProtocolError, type Reader, Writer } from "@vivarium/core/jute";
import { SNAPSHOT_SIGNATURE, type SnapshotSink, type SnapshotSource } from "@vivarium/core/protocol";
import { SnapshotContentParser, writeContent } from "../storage/index.ts";

/** Yields the stream in slices. Each is valid only until the next is requested. The caller closes the source. */
export function* snapshotStream(source: SnapshotSource): Generator<Uint8Array, void, void> {
  const writer = new Writer();
  for (const _ of writeContent(writer, source)) {
    yield writer.written();
    writer.reset();
  }
  writer.ustring(SNAPSHOT_SIGNATURE);
  yield writer.written();
}

const SIGNATURE_BYTES = 4 + SNAPSHOT_SIGNATURE.length;

export class SnapshotStreamParser {
  readonly #content: SnapshotContentParser;
  #isContentRead = false;

  constructor(sink: SnapshotSink) {
    this.#content = new SnapshotContentParser(sink);
  }

  /**
   * Consumes all complete records, and nothing after the end of the snapshot.
   * @returns true once the snapshot is complete
   * @throws ProtocolError
   */
  read(reader: Reader): boolean {
    this.#isContentRead ||= this.#content.read(reader);
    if (!this.#isContentRead) return false;
    if (reader.remaining >= 4 && reader.view.getInt32(reader.offset) !== SNAPSHOT_SIGNATURE.length) {
      throw new ProtocolError(`the snapshot does not end with ${SNAPSHOT_SIGNATURE}`);
    }
    if (reader.remaining < SIGNATURE_BYTES) return false;
    const signature = reader.ustring();
    if (signature !== SNAPSHOT_SIGNATURE)
      throw new ProtocolError(`the snapshot ends with ${JSON.stringify(signature)}`);
    return true;
  }
}
