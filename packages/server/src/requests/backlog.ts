/**
 * Bounds the work that waits inside one connection. Reads behind a write are answered in one step when that is applied, for
 * the session's next write may be applied right after; writes behind a sync are decided in one step. Neither a turn's budget
 * nor a slow reader can stop that. So they are weighed as they come (`readWeight`), and what would be too much is not taken up
 * before the connection has nothing pending: then it is done at once, like any other request.
 *
 * The weight only grows, and is 0 again when nothing is pending.
 */
import type { Reader } from "@vivarium/core/jute";
import { OpCode } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import { type DataTree, PARSED_BYTE_WEIGHT, readWeight } from "../tree/index.ts";

/** Some milliseconds of work. */
const FULL_WEIGHT = 8 << 20;
/** Only reads whose nodes have grown a lot while they waited come to this. */
const OVERRUN_WEIGHT = 32 * FULL_WEIGHT;
/** To weigh a getData is nearly as much work as to answer it, so the first ones are not: as many as cannot be more than this. */
const UNWEIGHED_BYTES = 32 << 20;
const SHORT_REQUEST_BYTES = 1024;

export class Backlog {
  readonly #tree: DataTree;
  readonly #unweighed: number;

  constructor(tree: DataTree, { maxBufferBytes }: { maxBufferBytes: number }) {
    this.#tree = tree;
    this.#unweighed = Math.floor(UNWEIGHED_BYTES / maxBufferBytes);
  }

  takesWrite({ intake }: ClientConnection, { size }: PendingRequest): boolean {
    intake.load.wrote(size);
    return intake.syncs === 0 || intake.load.add(size * PARSED_BYTE_WEIGHT, FULL_WEIGHT);
  }

  takesRead(caller: ClientConnection, { type, size }: PendingRequest, reader: Reader): boolean {
    const { intake } = caller;
    if (isPlain(type) && size < SHORT_REQUEST_BYTES && intake.pending.length < this.#unweighed) return true;
    const weight = readWeight(this.#tree, { type, caller, reader, growthBytes: intake.load.largestWriteBytes });
    return intake.load.add(weight, FULL_WEIGHT);
  }

  /** Before a read that has waited is answered: whether it is far more than was foreseen. */
  isOverrun(caller: ClientConnection, { type }: PendingRequest, reader: Reader): boolean {
    if (caller.outlet.isOverLimit) return true;
    if (isPlain(type)) return false;
    const weight = readWeight(this.#tree, { type, caller, reader, growthBytes: 0 });
    return !caller.intake.load.add(weight, OVERRUN_WEIGHT);
  }
}

/** Its work shows in the size of its answer, which is at most that of a node. */
function isPlain(type: number): boolean {
  return type === OpCode.getData || type === OpCode.exists || type === OpCode.ping;
}
