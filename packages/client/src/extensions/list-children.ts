import type { Reader, Writer } from "@vivarium/core/jute";
import {
  ErrorCode,
  ExtendedOp,
  Feature,
  ListChildrenRequest,
  NO_PAGE_POSITION,
  type Stat,
} from "@vivarium/core/protocol";
import type { CallOptions, ReadOptions } from "../call-options.ts";
import { abortError, BadVersionError, requestError, UnimplementedError } from "../errors.ts";
import { type GetChildrenResult, operations } from "../operations.ts";
import type { Operation, Request } from "../request.ts";
import { readStat } from "../stat.ts";
import { type ChildrenPosition, formatCursor, parseCursor } from "./children-cursor.ts";

/** Options for `listChildren`. */
export interface ListChildrenOptions extends ReadOptions {
  /** The maximum number of names per request, an integer of at least 1. The server may send fewer. Default: 5000. */
  pageSize?: number;
  /** Continues an earlier listing of the same node, from its `cursor` or from a page's `next`. */
  cursor?: string | undefined;
}

/** One page of a {@link ChildListing}. */
export interface ChildrenPage {
  /** The children's names (not full paths). The first or last page can be empty. */
  children: string[];
  /** The parent's Stat when this page was read. */
  stat: Stat;
  /** The cursor for the next page, or undefined on the last page. */
  next: string | undefined;
}

/** @internal The parts of the client that a listing uses. */
export interface ListingHost {
  /** The parent's path as the caller passed it, and with the chroot. */
  readonly path: string;
  readonly fullPath: string;
  /** Sends a read of the parent. */
  read(operation: Operation, detail: unknown, options: ReadOptions): Promise<unknown>;
  sync(options: CallOptions): Promise<void>;
  nowMs(): number;
}

const OP = "listChildren";
const DEFAULT_PAGE_SIZE = 5000;
const MAX_INT = 2 ** 31 - 1;

/**
 * The children of one node, read from the server a page at a time. `ZooKeeper.listChildren` returns it.
 *
 * It lists every child that exists from the first request to the last, exactly once, oldest first. A child that is
 * created after the first request is not listed, and one that is deleted meanwhile may be. It is read only once: a
 * second loop continues where the first one stopped, also after an error.
 *
 * @example
 * const listing = zk.listChildren("/jobs");
 * for await (const name of listing) {
 *   console.log(name);
 *   if (name === "job-0000000042") break;
 * }
 * const { cursor } = listing; // continues after job-0000000042, on any server
 */
export class ChildListing implements AsyncIterable<string> {
  readonly #host: ListingHost;
  readonly #options: ListChildrenOptions;
  /** The latest page, and how many of its names the caller has received. */
  #page: Reply | undefined;
  #taken = 0;
  /** The position before the latest page. */
  #start: ChildrenPosition | undefined;
  #firstStat: Stat | undefined;
  #loading: Promise<void> | undefined;

  /** @internal */
  constructor(host: ListingHost, options: ListChildrenOptions) {
    this.#host = host;
    this.#options = options;
  }

  /**
   * The position after the last name that this listing has returned. Pass it as the option `cursor` to continue from
   * there, in any session and on any server of the same cluster. It is undefined at the start of the list, and on a
   * server without paged children.
   */
  get cursor(): string | undefined {
    const position = this.#position;
    return position === undefined ? this.#options.cursor : formatCursor(this.#host.fullPath, position);
  }

  /** Iterates over the names. It requests a page when the previous one is used up. `timeoutMs` applies to each page. */
  async *[Symbol.asyncIterator](): AsyncGenerator<string, void, undefined> {
    while (!this.#isFinished) {
      if (this.#hasUnreadNames) yield this.#take().names[this.#taken++] as string;
      else await this.#load(this.#limits());
    }
  }

  /**
   * Iterates over whole pages. `timeoutMs` applies to each page.
   * @example
   * for await (const { children, next } of zk.listChildren("/jobs", { pageSize: 100 }).pages()) {
   *   console.log(children.length, next);
   * }
   */
  async *pages(): AsyncGenerator<ChildrenPage, void, undefined> {
    while (!this.#isFinished) {
      if (!this.#hasUnreadNames) await this.#load(this.#limits());
      const { stat, more } = this.#take();
      const children = this.#takeNames();
      yield { children, stat, next: more ? this.cursor : undefined };
    }
  }

  /**
   * Reads all remaining names into an array, as `getChildren` does, but without one large response. The Stat is that of
   * the first page. `timeoutMs` covers the whole call.
   * @example
   * const { children } = await zk.listChildren("/jobs").all();
   */
  async all(): Promise<GetChildrenResult> {
    const canRestart = this.#page === undefined && this.#options.cursor === undefined;
    const limits = this.#limits();
    let children = this.#takeNames();
    while (!this.#isFinished) {
      try {
        await this.#load(limits);
      } catch (error) {
        if (!(error instanceof UnimplementedError) || !canRestart || this.#page === undefined) throw error;
        // The client has moved to a server without paged children. The caller has seen no name yet.
        const { watch: _, pageSize: __, ...options } = this.#options;
        this.#page = (await this.#host.read(wholeList, undefined, { ...options, ...limits() })) as Reply;
        this.#taken = 0;
        this.#start = undefined;
        children = [];
      }
      if (children.length === 0) children = this.#takeNames();
      else for (const name of this.#takeNames()) children.push(name);
    }
    return { children, stat: this.#firstStat as Stat };
  }

  get #hasUnreadNames(): boolean {
    return this.#page !== undefined && this.#taken < this.#page.names.length;
  }

  get #isFinished(): boolean {
    return this.#page?.more === false && !this.#hasUnreadNames;
  }

  get #position(): ChildrenPosition | undefined {
    const page = this.#page;
    if (page?.czxids === undefined || this.#taken === 0) return this.#start;
    const last = this.#taken - 1;
    const { stat, maxCzxid, czxids, names } = page;
    return { parentCzxid: stat.czxid, maxCzxid, czxid: czxids[last] as number, name: names[last] as string };
  }

  /** Returns the latest page. @throws AbortError if the caller has aborted the listing since it arrived */
  #take(): Reply {
    const { signal } = this.#options;
    if (signal?.aborted === true) throw abortError({ op: OP, path: this.#host.path }, signal.reason);
    return this.#page as Reply;
  }

  #takeNames(): string[] {
    const names = this.#page?.names.slice(this.#taken) ?? [];
    this.#taken += names.length;
    return names;
  }

  /** Starts the caller's timeout, and returns a function that gives what is left of it. */
  #limits(): () => CallOptions {
    const { signal, timeoutMs } = this.#options;
    const signalOption = signal === undefined ? {} : { signal };
    if (timeoutMs === undefined) return () => signalOption;
    const startMs = this.#host.nowMs();
    return () => ({ ...signalOption, timeoutMs: Math.max(1, timeoutMs - Math.floor(this.#host.nowMs() - startMs)) });
  }

  /** Reads the next page. Concurrent loops over one listing share the request, and each name goes to one of them. */
  #load(limits: () => CallOptions): Promise<void> {
    this.#loading ??= this.#readNextPage(limits).finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  async #readNextPage(limits: () => CallOptions): Promise<void> {
    const { path } = this.#host;
    const after = this.#page === undefined ? this.#parseCursor() : this.#position;
    let page: Reply;
    try {
      page = await this.#request(after, limits());
    } catch (error) {
      if (!(error instanceof BadVersionError)) throw error;
      // The server is behind the one that sent the first page.
      await this.#host.sync(limits());
      page = await this.#request(after, limits());
    }
    if (after !== undefined && page.stat.czxid !== after.parentCzxid) {
      const detail = "the node was deleted and created again since the listing began; start a new listing";
      throw requestError(ErrorCode.NONODE, { op: OP, path, detail });
    }
    this.#page = page;
    this.#taken = 0;
    this.#start = after;
    this.#firstStat ??= page.stat;
  }

  #parseCursor(): ChildrenPosition | undefined {
    const { cursor } = this.#options;
    if (cursor === undefined) return undefined;
    const position = parseCursor(this.#host.fullPath, cursor);
    if (position !== undefined) return position;
    const detail = "the cursor is damaged or belongs to another node; pass it unchanged, or start without one";
    throw requestError(ErrorCode.BADARGUMENTS, { op: OP, path: this.#host.path, detail });
  }

  #request(after: ChildrenPosition | undefined, limits: CallOptions): Promise<Reply> {
    const { pageSize = DEFAULT_PAGE_SIZE, cursor: _, watch, ...options } = this.#options;
    const detail: PageDetail = { after, limit: Math.min(pageSize, MAX_INT) };
    // A watch from the first page fires at any change during or after the listing.
    const watchOption = watch === undefined || this.#page !== undefined ? {} : { watch };
    const operation = after === undefined ? firstPage : laterPage;
    return this.#host.read(operation, detail, { ...options, ...watchOption, ...limits }) as Promise<Reply>;
  }
}

interface PageDetail {
  readonly after: ChildrenPosition | undefined;
  readonly limit: number;
}

interface Reply {
  readonly names: string[];
  /** The czxid of each child. Undefined in the response to getChildren. */
  readonly czxids: number[] | undefined;
  readonly stat: Stat;
  readonly maxCzxid: number;
  readonly more: boolean;
}

function writePageRequest(writer: Writer, { path, watch, detail }: Request): void {
  const { after, limit } = detail as PageDetail;
  const { czxid = NO_PAGE_POSITION, name = "", maxCzxid = NO_PAGE_POSITION } = after ?? {};
  ListChildrenRequest.write(writer, { path, afterCzxid: czxid, afterName: name, maxCzxid, limit, watch });
}

/** Reads a `ListChildrenResponse` without creating an object per child. */
function readPage(reader: Reader): Reply {
  const names: string[] = [];
  const czxids: number[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    names.push(reader.ustring());
    czxids.push(reader.number());
  }
  return { names, czxids, stat: readStat(reader), maxCzxid: reader.number(), more: reader.bool() };
}

/** The fallback: one getChildren, whose response is the only page. */
const wholeList: Operation = {
  ...operations.getChildren,
  name: OP,
  decode(reader): Reply {
    const { children, stat } = operations.getChildren.decode(reader);
    return { names: children, czxids: undefined, stat, maxCzxid: NO_PAGE_POSITION, more: false };
  },
};

/** It has no fallback, because getChildren cannot continue from a position. */
const laterPage: Operation = {
  code: ExtendedOp.listChildren,
  name: OP,
  writes: false,
  watchesChildren: true,
  feature: Feature.pagedChildren,
  encode: writePageRequest,
  decode: readPage,
};

const firstPage: Operation = { ...laterPage, fallback: wholeList };
