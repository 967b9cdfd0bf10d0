import { type BorrowedReader, utf8Read, type Writer } from "@vivarium/core/jute";
import { ErrorCode, MAX_WAITER_KINDS, NO_SEQUENCE_BOUND, Perms } from "@vivarium/core/protocol";
import { type Caller, type DataTree, NONE, type NodeId, type Reads, writeStat } from "../tree/index.ts";
import { readText, type Text } from "./request-text.ts";

const MINUS = 0x2d;
const ZERO = 0x30;
const NO_BYTES: Uint8Array = new Uint8Array(0);
/** A sequence number has ten characters. Only the lowest numbers after an overflow have one more, for the sign. */
const SEQUENCE_LENGTH = 10;
/** The first waiter and the last two. */
const WAITERS_PER_KIND = 3;

interface Query {
  readonly kinds: readonly Text[];
  readonly ownPrefix: Text;
  readonly after: number;
  readonly before: number;
}

interface Waiter {
  readonly child: NodeId;
  readonly sequence: number;
}

/** Sequence numbers are int32 values that overflow, so they are compared by their difference. */
const precedes = (a: number, b: number): boolean => ((a - b) | 0) < 0;

const isBetween = (after: number, sequence: number, before: number): boolean =>
  (after === NO_SEQUENCE_BOUND || precedes(after, sequence)) &&
  (before === NO_SEQUENCE_BOUND || precedes(sequence, before));

/**
 * Lists the few children that decide whether a contender for a lock must wait, and for whom. It examines every child, as
 * getChildren does, but the size of the response does not depend on their number.
 *
 * @see docs/internals/protocol-extensions.md#wait-queues
 */
export class WaitQueues {
  readonly #tree: DataTree;
  readonly #reads: Reads;
  /** The name of the child that is being examined. */
  readonly #name = { bytes: NO_BYTES, start: 0, end: 0 };

  constructor({ tree, reads }: { readonly tree: DataTree; readonly reads: Reads }) {
    this.#tree = tree;
    this.#reads = reads;
  }

  /** Executes a `ListWaitersRequest` (op 607) and returns an ErrorCode. */
  listWaiters(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const { nodes, watches, readWork } = this.#tree;
    const path = readText(reader, "path");
    const watch = reader.bool();
    const kindCount = reader.count();
    if (kindCount < 1 || kindCount > MAX_WAITER_KINDS) return ErrorCode.BADARGUMENTS;
    const kinds = Array.from({ length: kindCount }, () => readText(reader, "a kind"));
    const query = { kinds, ownPrefix: readText(reader, "ownPrefix"), after: reader.number(), before: reader.number() };

    const parent = nodes.find(path.bytes, path.start, path.end);
    const err = this.#reads.checkAccess(parent, Perms.READ, caller, path);
    if (err !== ErrorCode.OK) return err;
    this.#reads.checkListable(parent);
    const { children, omitted } = this.#select(parent, query);
    // The view would keep a freed chunk of the slab alive.
    this.#name.bytes = NO_BYTES;
    writer.int(children.length);
    for (const child of children) {
      readWork.add();
      const size = nodes.nameLength(child);
      writer.int(size);
      const at = writer.claim(size);
      nodes.copyName(child, writer.bytes, at);
    }
    writeStat(writer, nodes, parent);
    writer.int(omitted);
    if (watch) watches.addChild(utf8Read(path.bytes, path.start, path.end), caller.watcher);
    return ErrorCode.OK;
  }

  #select(parent: NodeId, query: Query): { children: NodeId[]; omitted: number } {
    const { nodes } = this.#tree;
    const { kinds, ownPrefix, after } = query;
    const before = query.before === NO_SEQUENCE_BOUND ? this.#ownSequence(parent, query) : query.before;
    const children: NodeId[] = [];
    const waitersByKind = kinds.map((): Waiter[] => []);
    let foreign = NONE;
    let omitted = 0;
    for (let child = nodes.firstChild(parent); child !== NONE; child = nodes.nextSibling(child)) {
      this.#load(child);
      if (this.#isOwn(ownPrefix)) {
        children.push(child);
        continue;
      }
      let kind = 0;
      let sequence: number | undefined;
      for (; kind < kinds.length; kind++) {
        sequence = this.#sequenceAfter(kinds[kind] as Text);
        if (sequence !== undefined) break;
      }
      if (sequence === undefined) {
        if (foreign === NONE && this.#numberAt(this.#name.end - SEQUENCE_LENGTH) !== undefined) foreign = child;
      } else if (isBetween(after, sequence, before)) {
        const waiters = waitersByKind[kind] as Waiter[];
        insertInOrder(waiters, { child, sequence });
        if (waiters.length <= WAITERS_PER_KIND) continue;
        waiters[1] = waiters[2] as Waiter;
        waiters[2] = waiters.pop() as Waiter;
        omitted++;
      }
    }
    for (const { child } of waitersByKind.flat()) children.push(child);
    if (foreign !== NONE) children.push(foreign);
    return { children, omitted };
  }

  /** Returns the sequence number of a child with the caller's prefix, or NO_SEQUENCE_BOUND. */
  #ownSequence(parent: NodeId, { kinds, ownPrefix }: Query): number {
    const { nodes } = this.#tree;
    for (let child = nodes.firstChild(parent); child !== NONE; child = nodes.nextSibling(child)) {
      this.#load(child);
      if (!this.#isOwn(ownPrefix)) continue;
      for (const kind of kinds) {
        const sequence = this.#sequenceAfter(kind);
        if (sequence !== undefined) return sequence;
      }
    }
    return NO_SEQUENCE_BOUND;
  }

  #load(child: NodeId): void {
    this.#tree.nodes.viewName(child, this.#name);
    this.#tree.readWork.addText(this.#name.end - this.#name.start);
  }

  #isOwn(prefix: Text): boolean {
    const length = prefix.end - prefix.start;
    const end = this.#name.start + length;
    return length > 0 && end <= this.#name.end && this.#hasTextBefore(end, prefix);
  }

  /** Returns the sequence number that follows `text` at the end of the name. */
  #sequenceAfter(text: Text): number | undefined {
    const at = this.#name.end - SEQUENCE_LENGTH;
    const mayBeLowest = this.#hasTextBefore(at - 1, text) && this.#name.bytes[at - 1] === MINUS;
    const lowest = mayBeLowest ? this.#numberAt(at - 1) : undefined;
    return lowest ?? (this.#hasTextBefore(at, text) ? this.#numberAt(at) : undefined);
  }

  #hasTextBefore(end: number, text: Text): boolean {
    const { bytes, start } = this.#name;
    const offset = end - text.end;
    if (offset + text.start < start) return false;
    for (let at = text.end - 1; at >= text.start; at--) if (bytes[offset + at] !== text.bytes[at]) return false;
    return true;
  }

  /** Parses the rest of the name as an integer. */
  #numberAt(from: number): number | undefined {
    const { bytes, start, end } = this.#name;
    if (from < start) return undefined;
    const isNegative = bytes[from] === MINUS;
    let value = 0;
    for (let at = isNegative ? from + 1 : from; at < end; at++) {
      const digit = (bytes[at] as number) - ZERO;
      if (digit < 0 || digit > 9) return undefined;
      value = 10 * value + digit;
    }
    return isNegative ? -value : value;
  }
}

function insertInOrder(waiters: Waiter[], waiter: Waiter): void {
  let at = waiters.length;
  for (; at > 0 && precedes(waiter.sequence, (waiters[at - 1] as Waiter).sequence); at--) {
    waiters[at] = waiters[at - 1] as Waiter;
  }
  waiters[at] = waiter;
}
