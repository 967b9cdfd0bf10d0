/** What is known of a request that is looked at: where it goes, who has sent it, how it ended. */
import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { type Id, MultiRequest, OpCode, type Zxid } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../service/index.ts";

export interface Outcome {
  readonly err: number;
  readonly zxid: Zxid;
  readonly replyBytes: number;
}

export interface Onlooker {
  /** Request and reader are lent for this call. @returns who is told how it ended; undefined for most */
  asked(
    connection: ClientConnection,
    request: PendingRequest,
    reader: Reader,
  ): ((outcome: Outcome) => void) | undefined;
}

const beginsWithPath = new Set<number>([
  OpCode.create,
  OpCode.create2,
  OpCode.createContainer,
  OpCode.createTTL,
  OpCode.delete,
  OpCode.setData,
  OpCode.setACL,
  OpCode.exists,
  OpCode.getData,
  OpCode.getACL,
  OpCode.getChildren,
  OpCode.getChildren2,
  OpCode.sync,
  OpCode.addWatch,
  OpCode.checkWatches,
  OpCode.removeWatches,
  OpCode.getEphemerals,
  OpCode.getAllChildrenNumber,
]);

/** One for each part of a request; the root where it names none. `reader` stands at its record, and is left there. */
export function pathsOf(type: number, reader: Reader): string[] {
  const { offset } = reader;
  try {
    if (beginsWithPath.has(type)) return [reader.ustring()];
    const parts = type === OpCode.multi || type === OpCode.multiRead ? MultiRequest.read(reader) : [];
    return parts.length === 0 ? ["/"] : parts.map(({ path }) => path ?? "/");
  } catch (error) {
    // Whoever carries the request out finds that too.
    if (!(error instanceof ProtocolError)) throw error;
    return ["/"];
  } finally {
    reader.offset = offset;
  }
}

/** The first that a client has proven, or else its address. */
export function identityOf({ authInfo }: ClientConnection): Id {
  return authInfo[1] ?? (authInfo[0] as Id);
}

/** `scheme:name`, without the hash of a password. */
export function nameOf({ scheme, id }: Id): string {
  return `${scheme}:${scheme === "digest" ? id?.split(":", 1)[0] : id}`;
}

const MAX_KEPT_LETTERS = 256;

/** A client's text, to be kept: a copy, for a part of a string holds on to all of it, which may be a megabyte. */
export function shortened(text: string): string {
  return Buffer.from(text.slice(0, MAX_KEPT_LETTERS)).toString();
}
