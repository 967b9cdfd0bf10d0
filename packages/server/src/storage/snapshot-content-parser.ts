import { ProtocolError, type Reader, vector } from "@vivarium/core/jute";
import { ACL, MAX_ACL_BYTES, SnapshotNode, type SnapshotSink } from "@vivarium/core/protocol";

const SESSION_BYTES = 12;
/** ACL id and StatPersisted, after a node's path and data. */
const NODE_TAIL_BYTES = 8 + 60;
/** The default size limit for a node's path or data. */
const MAX_SNAPSHOT_RECORD_BYTES = 1024 * 1024 * 1024;
const ACLS = vector(ACL);
const SLASH = 0x2f;
const TWO_POW_32 = 0x1_0000_0000;
/** Offsets of the 64-bit integers in a node's tail. The upper 32 bits of each show whether it is a safe integer. */
const [ACL_ID, CZXID, MZXID, CTIME, MTIME, PZXID] = [0, 8, 16, 24, 32, 60];
const MAX_HIGH = 0x20_0000;

export type ContentStage = "sessions" | "acls" | "nodes" | "end";

/**
 * Incrementally parses the part of a snapshot that is common to files and SNAP syncs: sessions, ACL table, nodes, and
 * the terminating ustring "/". An incomplete record stays in the reader until more data arrives. Every length is
 * validated before use. If the parser throws, the caller must discard the sink.
 */
export class SnapshotContentParser {
  readonly #sink: SnapshotSink;
  readonly #current = new SnapshotNode(new Uint8Array(0));
  #stage: ContentStage = "sessions";
  /** The number of records remaining in this stage; -1 until the count is read. */
  #left = -1;
  nodeCount = 0;

  constructor(sink: SnapshotSink) {
    this.#sink = sink;
  }

  get stage(): ContentStage {
    return this.#stage;
  }

  /**
   * Reads all complete records. Returns true once the terminating "/" is read; the remaining bytes belong to the
   * caller.
   * @throws ProtocolError
   */
  read(reader: Reader): boolean {
    while (this.#advance(reader)) {}
    return this.#stage === "end";
  }

  /** Reads the next item. Returns false if it is incomplete. */
  #advance(reader: Reader): boolean {
    switch (this.#stage) {
      case "sessions":
        return this.#hasCount(reader) && (this.#left > 0 ? this.#session(reader) : this.#enter("acls"));
      case "acls":
        return this.#hasCount(reader) && (this.#left > 0 ? this.#acl(reader) : this.#enter("nodes"));
      case "nodes":
        return this.#nodes(reader);
      case "end":
        return false;
    }
  }

  #enter(stage: ContentStage): boolean {
    this.#stage = stage;
    this.#left = -1;
    return true;
  }

  #hasCount(reader: Reader): boolean {
    if (this.#left >= 0) return true;
    if (reader.remaining < 4) return false;
    this.#left = reader.int();
    if (this.#left < 0) throw new ProtocolError(`invalid count of ${this.#stage}: ${this.#left}`);
    return true;
  }

  #session(reader: Reader): boolean {
    if (reader.remaining < SESSION_BYTES) return false;
    this.#sink.session(reader.long(), reader.int());
    this.#left--;
    return true;
  }

  #acl(reader: Reader): boolean {
    const start = reader.offset;
    try {
      const aclId = reader.number();
      const acl = ACLS.read(reader);
      this.#sink.acl(aclId, acl);
    } catch (error) {
      // An incomplete list cannot be distinguished from a malformed one until more data arrives or the file ends.
      if (!(error instanceof ProtocolError) || reader.end - start > MAX_ACL_BYTES) throw error;
      reader.offset = start;
      return false;
    }
    this.#left--;
    return true;
  }

  #nodes(reader: Reader): boolean {
    const { bytes, view, end } = reader;
    const node = this.#current;
    node.bytes = bytes;
    node.view = view;
    let at = reader.offset;
    while (end - at >= 5) {
      const pathSize = view.getInt32(at);
      const pathAt = at + 4;
      if (pathSize === 1 && bytes[pathAt] === SLASH) {
        reader.offset = pathAt + 1;
        return this.#enter("end");
      }
      this.#checkLength(pathSize, 0);
      const pathEnd = pathAt + pathSize;
      if (pathEnd + 4 > end) break;
      const dataLength = view.getInt32(pathEnd);
      this.#checkLength(dataLength, -1);
      const dataAt = pathEnd + 4;
      const tailAt = dataLength > 0 ? dataAt + dataLength : dataAt;
      if (tailAt + NODE_TAIL_BYTES > end) break;
      node.pathAt = pathAt;
      node.pathEnd = pathEnd;
      node.dataAt = dataAt;
      node.dataLength = dataLength;
      this.#tail(node, tailAt);
      this.#sink.node(node);
      this.nodeCount++;
      at = tailAt + NODE_TAIL_BYTES;
    }
    reader.offset = at;
    return false;
  }

  #tail(node: SnapshotNode, tailAt: number): void {
    const { view } = node;
    // Adding MAX_HIGH to the upper 32 bits of an integer within ±2^53 gives a value in [0, 2^22). So one test of the
    // bitwise OR of these sums checks all six integers.
    const high = (offset: number) => view.getInt32(tailAt + offset) + MAX_HIGH;
    const highs = high(ACL_ID) | high(CZXID) | high(MZXID) | high(CTIME) | high(MTIME) | high(PZXID);
    if (highs >>> 22 !== 0) throw new ProtocolError("a number beyond 2^53 in a node");
    node.aclId = view.getInt32(tailAt) * TWO_POW_32 + view.getUint32(tailAt + 4);
    node.statAt = tailAt + 8;
  }

  #checkLength(size: number, minimum: number): void {
    if (size < minimum || size > MAX_SNAPSHOT_RECORD_BYTES)
      throw new ProtocolError(`unreasonable length ${size} in a node`);
  }
}
