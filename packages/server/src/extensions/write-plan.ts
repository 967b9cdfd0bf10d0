import { type BorrowedReader, type CopyingWriter, ProtocolError, Reader, Writer } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, isEphemeral, OpCode, resultsOfParts } from "@vivarium/core/protocol";
import { NONE, type TxnResult } from "../tree/index.ts";
import type { Dialect } from "./discovery.ts";
import { hasKeeperPart, isKeeperPart, type Part, readParts } from "./keeper-request.ts";

/**
 * Returns the plan of a write that uses Keeper's operations, or null for any other write. A multi may use them only if
 * its connection has opted in. The reader's position is unchanged.
 */
export function planWrite(type: number, dialect: Dialect, reader: BorrowedReader): WritePlan | null {
  const isExtended = type === OpCode.multi ? dialect !== "apache" && hasKeeperPart(reader) : isKeeperPart(type);
  if (!isExtended) return null;
  const { offset } = reader;
  try {
    return new WritePlan(type, readParts(type, reader));
  } catch (error) {
    // The leader decodes the request again and reports the error.
    if (error instanceof ProtocolError) return new WritePlan(type, []);
    throw error;
  } finally {
    reader.offset = offset;
  }
}

/**
 * What the client's server remembers about a write that uses Keeper's operations. The log has only the write's effects,
 * as an ordinary multi, so the reply cannot be built from the transaction alone.
 */
export class WritePlan {
  /** Whether the write has a recursive delete. Its transaction can then be far larger than its request. */
  readonly deletesSubtree: boolean;
  readonly createsEphemeral: boolean;
  readonly #requestType: number;
  readonly #partTypes: readonly number[];

  constructor(requestType: number, parts: readonly Part[]) {
    this.#requestType = requestType;
    this.#partTypes = parts.map(({ type }) => type);
    this.deletesSubtree = this.#partTypes.includes(ExtendedOp.removeRecursive);
    this.createsEphemeral = parts.some(({ op }) => isEphemeral(op.flags));
  }

  /** Returns the record of the extendedWrite request that carries this write: its op code, then the client's record. */
  wrap({ bytes, offset, end }: BorrowedReader): BorrowedReader {
    const writer: CopyingWriter = new Writer(4 + end - offset);
    writer.int(this.#requestType);
    writer.raw(bytes.subarray(offset, end));
    return new Reader(writer.bytes, 0, writer.length);
  }

  /** Converts the result of the transaction into the result of the request, whose parts have the requested op codes. */
  resultOf(applied: TxnResult): TxnResult {
    if (applied.results === undefined || applied.results[0]?.type === OpCode.error) return applied;
    const results = resultsOfParts(this.#partTypes, applied.results)?.map((result, index) => {
      const type = this.#partTypes[index] as number;
      return isKeeperPart(type) ? { ...result, type } : result;
    });
    // A learner can be given another request's transaction: that of a client which uses the same session on another
    // server, with an xid that equals this request's forwarded cxid.
    if (results === undefined) return { type: OpCode.error, err: ErrorCode.SESSIONMOVED, node: NONE };
    return this.#requestType === OpCode.multi ? { ...applied, results } : (results[0] as TxnResult);
  }
}
