import { internalSizes } from "@vivarium/core/base";
import { type BorrowedReader, utf8Read, type Writer } from "@vivarium/core/jute";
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
  writeStat,
} from "../tree/index.ts";
import { readText, type Text } from "./request-text.ts";

export interface PagedChildrenOptions {
  readonly tree: DataTree;
  /** Checks permissions. */
  readonly reads: Reads;
}

const LENGTH_BYTES = 4;
const CZXID_BYTES = 8;

/**
 * Lists a node's children in pages, ordered by czxid and name. The server keeps no state between pages, so a client can
 * continue on any server. A page costs O(log n) to find its first child, and then constant time per child.
 */
export class PagedChildren {
  readonly #tree: DataTree;
  readonly #reads: Reads;

  constructor({ tree, reads }: PagedChildrenOptions) {
    this.#tree = tree;
    this.#reads = reads;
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
    const err = this.#reads.checkAccess(parent, Perms.READ, caller, path);
    if (err === ErrorCode.NONODE && isBehind) return ErrorCode.BADVERSION;
    if (err !== ErrorCode.OK) return err;
    const children = nodes.sortedChildren(parent);
    // A tree from a fuzzy snapshot can be ahead of its last zxid, and a child can be newer than its parent's pzxid.
    const lastChange = Math.max(nodes.pzxid(parent), children.last === NONE ? 0 : nodes.czxid(children.last));
    if (isBehind && requestedMaxCzxid > lastChange) return ErrorCode.BADVERSION;
    const maxCzxid = requestedMaxCzxid === NO_PAGE_POSITION ? lastChange : requestedMaxCzxid;

    const iterator = children.after(after);
    const page = new Page(nodes, writer, limit);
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

  #watch({ bytes, start, end }: Text, caller: Caller): void {
    this.#tree.watches.addChild(utf8Read(bytes, start, end), caller.watcher);
  }
}

/** Writes the vector of one page. The first name is written even if it exceeds the size limit. */
class Page {
  readonly #nodes: NodeStore;
  readonly #writer: Writer;
  readonly #limit: number;
  readonly #countAt: number;
  #count = 0;
  #bytes = 0;

  constructor(nodes: NodeStore, writer: Writer, limit: number) {
    this.#nodes = nodes;
    this.#writer = writer;
    this.#limit = limit;
    this.#countAt = writer.claim(LENGTH_BYTES);
  }

  /** Writes a child's name. Returns false, and writes nothing, if the page is full. */
  add(child: NodeId): boolean {
    const size = this.#nodes.nameLength(child);
    this.#bytes += LENGTH_BYTES + size + CZXID_BYTES;
    if (this.#count === this.#limit || (this.#count > 0 && this.#bytes > internalSizes.childrenPageBytes)) return false;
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
