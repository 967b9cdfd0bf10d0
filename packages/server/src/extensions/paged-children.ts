import { internalSizes } from "@vivarium/core/base";
import { type BorrowedBytes, type BorrowedReader, ProtocolError, utf8Read, type Writer } from "@vivarium/core/jute";
import { ErrorCode, NO_PAGE_POSITION, Perms } from "@vivarium/core/protocol";
import {
  type Caller,
  type ChildKey,
  type DataTree,
  MAX_PAGE_CHILDREN,
  NONE,
  type NodeId,
  type NodeStore,
  type Reads,
  WHOLE_LIST,
  writeChildren,
  writeStat,
} from "../tree/index.ts";

export interface PagedChildrenOptions {
  readonly tree: DataTree;
  /** Checks ACLs and roles. */
  readonly reads: Reads;
  /** `jute.maxbuffer`, which LinkedIn's clients expect no reply to exceed. */
  readonly maxBufferBytes: number;
}

const LENGTH_BYTES = 4;
const CZXID_BYTES = 8;
/** The part of `jute.maxbuffer` that op 71 reserves for the reply's header, Stat and cursor. */
const PAGINATED_OVERHEAD_BYTES = 100;
const NO_NAME = new Uint8Array(0);

/**
 * Lists a node's children in pages, ordered by czxid and name. The server keeps no state between pages, so a client can
 * continue on any server. A page costs O(log n) to find its first child, and then constant time per child.
 */
export class PagedChildren {
  readonly #tree: DataTree;
  readonly #reads: Reads;
  readonly #paginatedMaxBytes: number;

  constructor({ tree, reads, maxBufferBytes }: PagedChildrenOptions) {
    this.#tree = tree;
    this.#reads = reads;
    this.#paginatedMaxBytes = maxBufferBytes - PAGINATED_OVERHEAD_BYTES;
  }

  /** Executes a `ListChildrenRequest` (op 603) and returns an ErrorCode. */
  listChildren(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const { nodes } = this.#tree;
    const path = readText(reader, "path");
    const after: ChildKey = { czxid: reader.number(), ...readText(reader, "afterName") };
    const requestedMaxCzxid = reader.number();
    const limit = Math.min(reader.int(), MAX_PAGE_CHILDREN);
    const watch = reader.bool();
    if (limit < 1 || requestedMaxCzxid < NO_PAGE_POSITION) return ErrorCode.BADARGUMENTS;

    // A server that is behind the first page's server lacks children, or even the parent.
    const isBehind = requestedMaxCzxid > this.#tree.lastProcessedZxid;
    const parent = nodes.find(path.bytes, path.start, path.end);
    if (parent === NONE && isBehind) return ErrorCode.BADVERSION;
    const err = this.#reads.checkAccess(parent, Perms.READ, caller);
    if (err !== ErrorCode.OK) return err;
    const children = nodes.sortedChildren(parent);
    // A tree from a fuzzy snapshot can be ahead of its last zxid, and a child can be newer than its parent's pzxid.
    const lastChange = Math.max(nodes.pzxid(parent), children.last === NONE ? 0 : nodes.czxid(children.last));
    if (isBehind && requestedMaxCzxid > lastChange) return ErrorCode.BADVERSION;
    const maxCzxid = requestedMaxCzxid === NO_PAGE_POSITION ? lastChange : requestedMaxCzxid;

    const iterator = children.after(after);
    const page = new Page(nodes, writer, { limit, maxBytes: internalSizes.childrenPageBytes, extraBytes: CZXID_BYTES });
    let more = false;
    for (let { child } = iterator; child !== NONE; child = iterator.child) {
      const czxid = nodes.czxid(child);
      if (czxid > maxCzxid) break;
      more = !page.add(child);
      if (more) break;
      writer.number(czxid);
      iterator.advance();
    }
    page.end();
    writeStat(writer, nodes, parent);
    writer.number(maxCzxid);
    writer.bool(more);
    if (watch) this.#watch(path, caller);
    return ErrorCode.OK;
  }

  /** Executes a `GetChildrenPaginatedRequest` (op 71 of LinkedIn's fork) and returns an ErrorCode. */
  getChildrenPaginated(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const { nodes } = this.#tree;
    const path = readText(reader, "path");
    const maxReturned = reader.int();
    const start = { czxid: reader.number(), offset: reader.int() };
    const watch = reader.bool();
    if (maxReturned < 1) return ErrorCode.BADARGUMENTS;
    const parent = nodes.find(path.bytes, path.start, path.end);
    const err = this.#reads.checkAccess(parent, Perms.READ, caller);
    if (err !== ErrorCode.OK) return err;

    const listBytes = LENGTH_BYTES * nodes.numChildren(parent) + nodes.childNameBytes(parent);
    let next = LAST_PAGE;
    if (maxReturned === WHOLE_LIST && start.czxid <= 0 && listBytes <= this.#paginatedMaxBytes) {
      writeChildren(writer, nodes, parent);
    } else {
      next = this.#writePaginated(parent, start, maxReturned, writer);
    }
    writeStat(writer, nodes, parent);
    writer.number(next.czxid);
    writer.int(next.offset);
    // LinkedIn's client sends the flag with every page, and registers its watcher only with the last one.
    if (watch && next === LAST_PAGE) this.#watch(path, caller);
    return ErrorCode.OK;
  }

  /** Writes the names of one page of op 71, and returns the position of the next. */
  #writePaginated(parent: NodeId, start: OffsetCursor, maxReturned: number, writer: Writer): OffsetCursor {
    const { nodes } = this.#tree;
    const children = nodes.sortedChildren(parent);
    const firstWith = (czxid: number) => children.after({ czxid, bytes: NO_NAME, start: 0, end: 0 });
    let { czxid } = start;
    const iterator = firstWith(czxid);
    let offset = iterator.skip(start.offset, firstWith(czxid + 1));
    const page = new Page(nodes, writer, {
      limit: Math.min(maxReturned, MAX_PAGE_CHILDREN),
      maxBytes: Math.min(internalSizes.childrenPageBytes, this.#paginatedMaxBytes),
      extraBytes: 0,
    });
    for (let { child } = iterator; child !== NONE; child = iterator.child) {
      if (nodes.czxid(child) !== czxid) {
        czxid = nodes.czxid(child);
        offset = 0;
      }
      if (!page.add(child)) break;
      offset++;
      iterator.advance();
    }
    page.end();
    return iterator.child === NONE ? LAST_PAGE : { czxid, offset };
  }

  #watch({ bytes, start, end }: Text, caller: Caller): void {
    this.#tree.watches.addChild(utf8Read(bytes, start, end), caller.watcher);
  }
}

/** A position in op 71: a czxid, and the number of children with that czxid before the position. */
interface OffsetCursor {
  readonly czxid: number;
  readonly offset: number;
}

const LAST_PAGE: OffsetCursor = { czxid: NO_PAGE_POSITION, offset: NO_PAGE_POSITION };

interface PageLimits {
  readonly limit: number;
  readonly maxBytes: number;
  /** The bytes that the caller writes after each name. */
  readonly extraBytes: number;
}

/** Writes the vector of one page. The first name is written even if it exceeds the size limit. */
class Page {
  readonly #nodes: NodeStore;
  readonly #writer: Writer;
  readonly #limits: PageLimits;
  readonly #countAt: number;
  #count = 0;
  #bytes = 0;

  constructor(nodes: NodeStore, writer: Writer, limits: PageLimits) {
    this.#nodes = nodes;
    this.#writer = writer;
    this.#limits = limits;
    this.#countAt = writer.claim(LENGTH_BYTES);
  }

  /** Writes a child's name. Returns false, and writes nothing, if the page is full. */
  add(child: NodeId): boolean {
    const { limit, maxBytes, extraBytes } = this.#limits;
    const size = this.#nodes.nameLength(child);
    this.#bytes += LENGTH_BYTES + size + extraBytes;
    if (this.#count === limit || (this.#count > 0 && this.#bytes > maxBytes)) return false;
    this.#count++;
    this.#writer.int(size);
    const at = this.#writer.claim(size);
    this.#nodes.copyName(child, this.#writer.bytes, at);
    return true;
  }

  end(): void {
    this.#writer.setInt(this.#countAt, this.#count);
  }
}

/** A string of the request, which stays encoded as `bytes[start, end)`. */
interface Text {
  readonly bytes: BorrowedBytes;
  readonly start: number;
  readonly end: number;
}

function readText(reader: BorrowedReader, field: string): Text {
  const size = reader.size();
  if (size === -1) throw new ProtocolError(`${field} is null, but a string is required`);
  const start = reader.skip(size);
  return { bytes: reader.bytes, start, end: start + size };
}
