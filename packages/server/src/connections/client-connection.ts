/**
 * One client's connection: what it has sent (`intake`), what it is to get (`outlet`), what is counted of it (`figures`),
 * and the session that lives on it.
 *
 *   socket ─► intake: frames ─► (pending, in order) ─► outlet ─► socket, one write for all that a turn produced
 *
 * A watch event is written to the outlet when its transaction is applied, and so lies before every reply that shows that
 * transaction.
 */
import { Writer } from "@vivarium/core/jute";
import { formatHostAndPort, type Id, KeeperState, SpecialXid, sessionHex, WatcherEvent } from "@vivarium/core/protocol";
import type { Connection } from "@vivarium/core/runtime";
import { ConnectionFigures } from "../metrics/connection-figures.ts";
import type { Expiring } from "../sessions/expiry-queue.ts";
import type { Session } from "../sessions/session.ts";
import { bytesOfIds, type Caller, ipId, type WatchEvent, type Watcher } from "../tree/index.ts";
import { ConnectionMemory, type ConnectionMemoryHost } from "./connection-memory.ts";
import { Intake } from "./intake.ts";
import { Outlet, type OutletHost } from "./outlet.ts";
import { Reason } from "./reading.ts";

/** What a connection needs of its server. */
export interface ConnectionHost extends OutletHost, ConnectionMemoryHost {
  /** Whether these identities may hear of the event. */
  mayHear(event: WatchEvent, authInfo: readonly Id[]): boolean;
  /** The connection is over, whoever ended it: called once, before its socket is gone. */
  closing(connection: ClientConnection): void;
}

export class ClientConnection implements Watcher, Caller, Expiring {
  readonly id: number;
  readonly socket: Connection;
  /** Whether it came by the secureClientPort. */
  readonly isSecure: boolean;
  readonly intake: Intake;
  readonly outlet: Outlet;
  readonly figures: ConnectionFigures;
  readonly memory: ConnectionMemory;
  readonly #host: ConnectionHost;

  /** The connection's own deadline for showing life, in the listener's expiry queue. */
  dueMs = 0;
  keptUntilMs = 0;
  #authInfo: readonly Id[];
  #provenBytes = 0;
  session: Session | null = null;
  /**
   * "new" until its first bytes; then "answering" a four-letter word, or "establishing" until the answer to its
   * ConnectRequest is out and "open" after that; "closed".
   */
  state: "new" | "answering" | "establishing" | "open" | "closed" = "new";
  closeReason = "";

  constructor(options: {
    id: number;
    socket: Connection;
    isSecure?: boolean;
    host: ConnectionHost;
    maxFrameBytes: number;
    nowMs: number;
    wallMs: number;
  }) {
    const { socket, host } = options;
    this.id = options.id;
    this.socket = socket;
    this.isSecure = options.isSecure ?? false;
    this.#host = host;
    this.figures = new ConnectionFigures(options);
    this.intake = new Intake(options);
    this.memory = new ConnectionMemory(this, host);
    this.outlet = new Outlet({ socket, host, figures: this.figures, memory: this.memory });
    this.#authInfo = [ipId(socket.remoteAddress)];
  }

  /** Identities proven so far, the peer's address first. */
  get authInfo(): readonly Id[] {
    return this.#authInfo;
  }

  set authInfo(ids: readonly Id[]) {
    this.#authInfo = ids;
    this.#provenBytes = bytesOfIds(ids.slice(1));
  }

  /** What those beyond the address take on their way to a leader. */
  get provenBytes(): number {
    return this.#provenBytes;
  }

  /** The peer's address and port, as log lines and four-letter words show it. */
  get peer(): string {
    return formatHostAndPort({ host: this.authInfo[0]?.id ?? "", port: this.socket.remotePort });
  }

  /** With `authInfo` and `watcher`: what the tree needs to know of whoever asks. */
  get sessionId(): bigint {
    return this.session?.id ?? 0n;
  }

  get watcher(): this {
    return this;
  }

  /** Whether requests of this client are taken up as they come. */
  get isRead(): boolean {
    return !this.intake.reading.isStoppedBy(Reason.limits) && this.state !== "answering" && this.state !== "closed";
  }

  countReceived(): void {
    this.figures.received++;
    this.#host.stats.received++;
  }

  /** A watch has fired: tell the client, if it may read the node. */
  process(event: WatchEvent): void {
    // A one-time watch is used up, whether or not the client may see the event.
    this.memory.updateWatches();
    if (this.state === "closed" || this.isShed || !this.#host.mayHear(event, this.authInfo)) return;
    event.packet ??= notification(event);
    // A client that watches much and reads nothing must not take the server's memory.
    if (this.outlet.isOverLimit) return this.close("it does not take its watch events");
    this.outlet.notify(event.packet);
  }

  /** Sends what is ready, then closes. */
  close(reason: string): void {
    if (this.state === "closed") return;
    this.outlet.close();
    this.state = "closed";
    this.closeReason = reason;
    this.#host.closing(this);
    this.socket.end();
    this.intake.reading.awaitEnd();
  }

  /** Closes now: what was to be sent may be only half written, or wrong. */
  abandon(): void {
    this.outlet.discard();
    this.close("abandoned");
    this.socket.destroy();
  }

  /**
   * The memory budget is exhausted: drops the output and destroys the socket. The session lives on.
   * This can happen in the middle of any request, so the rest is left to `close`, which follows when the socket is gone.
   */
  shed(): void {
    this.outlet.shed();
    this.intake.reading.stop(Reason.shed);
    this.socket.destroy(new Error("it was the largest consumer of the exhausted memory budget"));
  }

  get isShed(): boolean {
    return this.intake.reading.isStoppedBy(Reason.shed);
  }

  describe(): string {
    const session = this.session === null ? "no session" : `session 0x${sessionHex(this.session.id)}`;
    return `${this.peer} (${session})`;
  }
}

function notification(event: WatchEvent): Uint8Array {
  const writer = new Writer(64);
  writer.int(0);
  writer.int(SpecialXid.notification);
  writer.number(event.zxid);
  writer.int(0);
  WatcherEvent.write(writer, { type: event.type, state: KeeperState.SyncConnected, path: event.path });
  writer.view.setInt32(0, writer.length - 4);
  return writer.copy();
}
