/** The logs of the bare server. They do the disk and network I/O that a write needs, and handle no failures. */
import { FrameBuffer, Writer } from "@vivarium/core/jute";
import type { Connection, DiskFile } from "@vivarium/core/runtime";

export interface BareLog {
  /** Resolves when the records are committed. The caller must not change them until then. */
  append(records: Uint8Array): Promise<void>;
}

/** The file grows in steps of this size, because every change of its size requires an extra metadata sync. */
const STEP_BYTES = 64 << 20;
/** As in the real log, a small write fills the blocks ahead of it with zeros, which saves further metadata syncs. */
const SMALL_WRITE_BYTES = 4096;
const ZEROED_BYTES = 256 << 10;

/** The log of one server: a durable write for each append, one at a time. */
export class FileLog implements BareLog {
  readonly #file: DiskFile;
  #length = 0;
  #size = 0;
  #zeroedTo = 0;
  #lastWrite = Promise.resolve();

  constructor(file: DiskFile) {
    this.#file = file;
  }

  append(records: Uint8Array): Promise<void> {
    this.#lastWrite = this.#lastWrite.then(() => this.#write(records));
    return this.#lastWrite;
  }

  async #write(records: Uint8Array): Promise<void> {
    const position = this.#length;
    this.#length += records.length;
    if (this.#length > this.#size) {
      this.#size = this.#length + STEP_BYTES;
      await this.#file.truncate(this.#size);
    }
    const addsZeros = records.length <= SMALL_WRITE_BYTES && this.#length > this.#zeroedTo;
    if (addsZeros) this.#zeroedTo = position + ZEROED_BYTES;
    await this.#file.writeDurably(addsZeros ? Buffer.concat([records], ZEROED_BYTES) : records, position);
  }
}

/** The messages of ZAB's broadcast phase. `ownCommit` goes to the follower that has forwarded the request. */
const Message = { request: 1, proposal: 2, ack: 3, commit: 4, ownCommit: 5 } as const;
const MAX_MESSAGE_BYTES = 1 << 24;
const NO_RECORDS = new Uint8Array(0);
const QUORUM = 2;

/** The connection between the leader and a follower. A message is a length, a type and records. */
class Link {
  readonly #connection: Connection;
  #out = new Writer();

  /** @param onMessage receives records that are valid only during the call */
  constructor(connection: Connection, onMessage: (type: number, records: Uint8Array) => void) {
    this.#connection = connection;
    const frames = new FrameBuffer(MAX_MESSAGE_BYTES);
    connection.onData = (chunk) => {
      frames.append(chunk);
      while (frames.next())
        onMessage(frames.bytes[frames.start] as number, frames.bytes.subarray(frames.start + 1, frames.end));
      frames.keep();
    };
  }

  send(type: number, records: Uint8Array = NO_RECORDS): void {
    this.#out.int(1 + records.length);
    this.#out.byte(type);
    this.#out.raw(records);
    this.#connection.write(this.#out.written());
    if (this.#connection.bufferedBytes === 0) this.#out.reset();
    else this.#out = new Writer();
  }
}

/** The log of the leader of three servers. It commits records when two servers have written them. */
export class LeaderLog implements BareLog {
  readonly #ownLog: BareLog;
  /** For each follower, the callbacks of the proposals that it has not acknowledged. */
  readonly #followers = new Map<Link, (() => void)[]>();

  constructor(ownLog: BareLog) {
    this.#ownLog = ownLog;
  }

  addFollower(connection: Connection): void {
    const unacknowledged: (() => void)[] = [];
    const link: Link = new Link(connection, (type, records) => {
      if (type === Message.ack) unacknowledged.shift()?.();
      else void this.append(records, link);
    });
    this.#followers.set(link, unacknowledged);
  }

  append(records: Uint8Array, origin?: Link): Promise<void> {
    return new Promise((resolve) => {
      let acks = 0;
      const onAck = (): void => {
        if (++acks !== QUORUM) return;
        for (const link of this.#followers.keys()) link.send(link === origin ? Message.ownCommit : Message.commit);
        resolve();
      };
      for (const [link, unacknowledged] of this.#followers) {
        unacknowledged.push(onAck);
        link.send(Message.proposal, records);
      }
      void this.#ownLog.append(Buffer.from(records)).then(onAck);
    });
  }
}

/** The log of a follower, which forwards its records to the leader. */
export class FollowerLog implements BareLog {
  readonly #leader: Link;
  readonly #forwarded: (() => void)[] = [];

  constructor(ownLog: BareLog, leader: Connection) {
    this.#leader = new Link(leader, (type, records) => {
      if (type === Message.proposal)
        void ownLog.append(Buffer.from(records)).then(() => this.#leader.send(Message.ack));
      else if (type === Message.ownCommit) this.#forwarded.shift()?.();
    });
  }

  append(records: Uint8Array): Promise<void> {
    this.#leader.send(Message.request, records);
    return new Promise((resolve) => this.#forwarded.push(resolve));
  }
}
