import { FrameBuffer, Writer } from "@vivarium/core/jute";
import { OpCode, SpecialXid, STAT_BYTES } from "@vivarium/core/protocol";
import type { Connection, Listener, Network } from "@vivarium/core/runtime";
import type { BareLog } from "./bare-log.ts";

const MAX_FRAME_BYTES = 1 << 21;
const SESSION_TIMEOUT_MS = 30_000;
const PASSWORD_BYTES = 16;
/** The size of a request header (xid and op code). Shorter frames are ignored. */
const MIN_REQUEST_BYTES = 8;

export interface BareServerOptions {
  readonly network: Network;
  readonly log: BareLog;
  readonly port: number;
  /** Size of the value that every read returns. */
  readonly valueBytes: number;
}

/** Builds a reply template. It is copied for each request, and the xid is filled in. */
function replyTemplate(body: (writer: Writer) => void): Uint8Array {
  const writer = new Writer();
  writer.int(0);
  writer.int(0);
  writer.number(1);
  writer.int(0);
  body(writer);
  writer.view.setInt32(0, writer.length - 4);
  return writer.copy();
}

const stat = (writer: Writer) => writer.raw(new Uint8Array(STAT_BYTES));
const value = (size: number) => (writer: Writer) => {
  writer.buffer(new Uint8Array(size).fill(120));
  stat(writer);
};
const nothing = () => {};
const WRITES: ReadonlySet<number> = new Set([OpCode.create, OpCode.setData, OpCode.delete]);

/**
 * A server that shows the upper bound for Node.js by implementing only ZooKeeper's framing. Every read returns the same
 * value. A write is appended to a file with group commit and then acknowledged. There is no data tree, and there are no
 * sessions, watches, ACLs or validation.
 *
 *   read:  chunk ─► frames ─► canned reply ─► one socket write per event-loop turn
 *   write: chunk ─► frames ─► group ─► write and fdatasync, one group at a time ─► replies, one write per socket
 *
 * It uses zero-copy input and batched output like the real server, because these techniques are not specific to
 * ZooKeeper. Clients require replies in request order, so a read that follows a write waits for that write.
 */
export class BareServer {
  readonly #replies: Map<number, Uint8Array>;
  readonly #defaultReply = replyTemplate(nothing);
  readonly #groups: GroupCommit;
  readonly #listener: Listener;

  static async start({ network, log, port, valueBytes }: BareServerOptions): Promise<BareServer> {
    let server: BareServer | undefined;
    const at = { host: "127.0.0.1", port, zeroCopyReads: true };
    const listener = await network.listen(at, (connection) => server?.accept(connection));
    server = new BareServer(new GroupCommit(log), listener, valueBytes);
    return server;
  }

  private constructor(groups: GroupCommit, listener: Listener, valueBytes: number) {
    this.#groups = groups;
    this.#listener = listener;
    this.#replies = new Map([
      [OpCode.getData, replyTemplate(value(valueBytes))],
      [OpCode.setData, replyTemplate(stat)],
      [OpCode.create, replyTemplate((writer) => writer.ustring("/bare"))],
    ]);
  }

  get port(): number {
    return this.#listener.port;
  }

  accept(connection: Connection): void {
    new Client(connection, this.#groups, (type) => this.#replies.get(type) ?? this.#defaultReply);
  }

  async stop(): Promise<void> {
    await this.#listener.close();
    await this.#groups.close();
  }
}

/** Clients whose replies are flushed at the end of this event-loop turn. */
const pendingFlush: Client[] = [];

function flushPending(): void {
  for (const client of pendingFlush.splice(0)) client.flush();
}

class Client {
  readonly #connection: Connection;
  readonly #groups: GroupCommit;
  readonly #replyTo: (type: number) => Uint8Array;
  readonly #frames = new FrameBuffer(MAX_FRAME_BYTES);
  #out = new Writer(1 << 12);
  #isConnected = false;
  #isFlushPending = false;
  /** Number of requests waiting for a group commit. */
  pendingRequests = 0;

  constructor(connection: Connection, groups: GroupCommit, replyTo: (type: number) => Uint8Array) {
    this.#connection = connection;
    this.#groups = groups;
    this.#replyTo = replyTo;
    connection.onData = (chunk) => this.#receive(chunk);
    connection.onEnd = () => connection.end();
  }

  #receive(chunk: Uint8Array): void {
    const frames = this.#frames;
    frames.append(chunk);
    while (frames.next()) {
      if (!this.#isConnected) this.#acceptSession();
      else if (frames.end - frames.start >= MIN_REQUEST_BYTES) this.#request(frames.bytes, frames.start, frames.end);
    }
    frames.keep();
    if (this.#isFlushPending || this.#out.length === 0) return;
    this.#isFlushPending = true;
    if (pendingFlush.push(this) === 1) setImmediate(flushPending);
  }

  #acceptSession(): void {
    this.#isConnected = true;
    const out = this.#out;
    out.int(4 + 4 + 8 + 4 + PASSWORD_BYTES + 1);
    out.int(0);
    out.int(SESSION_TIMEOUT_MS);
    out.long(1n);
    out.buffer(new Uint8Array(PASSWORD_BYTES));
    out.bool(false);
  }

  #request(bytes: Uint8Array, start: number, end: number): void {
    const xid = intAt(bytes, start);
    const type = intAt(bytes, start + 4);
    if (WRITES.has(type)) this.#groups.append(this, xid, type, bytes.subarray(start - 4, end));
    else if (this.pendingRequests > 0 && xid !== SpecialXid.ping) this.#groups.queueReply(this, xid, type);
    else this.writeReply(xid, type);
    if (type === OpCode.closeSession) {
      this.flush();
      this.#connection.end();
    }
  }

  writeReply(xid: number, type: number): void {
    const out = this.#out;
    const start = out.length;
    out.raw(this.#replyTo(type));
    out.view.setInt32(start + 4, xid);
  }

  flush(): void {
    this.#isFlushPending = false;
    if (this.#out.length === 0) return;
    this.#connection.write(this.#out.written());
    if (this.#connection.bufferedBytes === 0) this.#out.reset();
    else this.#out = new Writer(1 << 12);
  }
}

function intAt(b: Uint8Array, i: number): number {
  return ((b[i] as number) << 24) | ((b[i + 1] as number) << 16) | ((b[i + 2] as number) << 8) | (b[i + 3] as number);
}

/** The records of one group commit, and the requests waiting for it. */
class Group {
  readonly records = new Writer(1 << 20);
  readonly clients: Client[] = [];
  readonly xids: number[] = [];
  readonly types: number[] = [];

  sendReplies(): void {
    const { clients, xids, types } = this;
    for (let at = 0; at < clients.length; at++) {
      const client = clients[at] as Client;
      client.pendingRequests--;
      client.writeReply(xids[at] as number, types[at] as number);
    }
    for (const client of new Set(clients)) client.flush();
    this.records.reset();
    clients.length = xids.length = types.length = 0;
  }
}

/** Requests that arrive during a sync form the next group. */
class GroupCommit {
  readonly #log: BareLog;
  #group = new Group();
  #spare = new Group();
  #syncing: Promise<void> | null = null;

  constructor(log: BareLog) {
    this.#log = log;
  }

  append(client: Client, xid: number, type: number, record: Uint8Array): void {
    this.#group.records.raw(record);
    this.queueReply(client, xid, type);
  }

  /** Queues a reply behind the writes in the current group. */
  queueReply(client: Client, xid: number, type: number): void {
    client.pendingRequests++;
    this.#group.clients.push(client);
    this.#group.xids.push(xid);
    this.#group.types.push(type);
    this.#syncing ??= this.#syncAll();
  }

  async #syncAll(): Promise<void> {
    // Let the remaining requests of this event-loop turn join the first group.
    await new Promise(setImmediate);
    while (this.#group.clients.length > 0) {
      const group = this.#group;
      this.#group = this.#spare;
      this.#spare = group;
      if (group.records.length > 0) await this.#log.append(group.records.written());
      group.sendReplies();
    }
    this.#syncing = null;
  }

  async close(): Promise<void> {
    await this.#syncing;
  }
}
