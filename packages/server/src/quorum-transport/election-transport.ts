/**
 * Carries notifications between the servers of an ensemble: one connection per pair, which the server with the larger id
 * has dialled and the other accepted. A server with the smaller id dials only to say where it is, and is dialled back.
 *
 *   FastLeaderElection ── send(to, payload) ──► slot of the peer ──► ElectionChannel ⇄ the other server
 *            ▲─────────────── onMessage ◄──────────────────────────────┘
 *
 * A slot holds one message: a newer one takes the place of one that has not left. On a new connection the last one is
 * sent again, for the one before may have lost it. Nothing is dialled again unless there is something to send
 * (`send`) or the election asks for it (`connectAll`). Of a server with several addresses, the one in use may be cut off
 * without a word: when such a server is silent, the election has it dialled at all of them, and the first to answer is taken.
 *
 * @see fact sheet "quorum-protocol", section 2; QuorumCnxManager
 */
import {
  ANONYMOUS_OBSERVER,
  type ElectionGreeting,
  encodeElectionGreeting,
  formatHostAndPort,
  type HostAndPort,
  type Member,
} from "@vivarium/core/protocol";
import type { Clock, Connection, Handshake, LogThrottle, Network } from "@vivarium/core/runtime";
import { FairPool, IDLE_CONNECTION_MS, isEveryAddress, plainHandshake } from "@vivarium/core/runtime";
import { AwaitedGreeting } from "./awaited-greeting.ts";
import { type Dial, dial, electionAddresses, remoteEnd } from "./dial.ts";
import { ElectionChannel } from "./election-channel.ts";
import { listenForPeers, type PeerListeners } from "./listen-for-peers.ts";
import { listenPersistently } from "./listen-persistently.ts";
import { inTurn } from "./peer-login.ts";

export interface ElectionTransportOptions {
  network: Network;
  /** What comes before the greeting, on both sides. Default: nothing. */
  handshake?: Handshake;
  /** What comes behind it: who dials may have to log in. Default: nothing. */
  login?: Handshake;
  clock: Clock;
  log: LogThrottle;
  /** This server's id. */
  id: number;
  /** All servers in the memberships now known, this one too; looked into at every dial. Others may connect, and are not dialled. */
  members: ReadonlyMap<number, Member>;
  /** `payload` is a window on memory that is reused. Never called within a call to this transport. */
  onMessage: (from: number, payload: Uint8Array) => void;
  /** The connection with a server has ended, or could not be had. Never called within a call to this transport. */
  onDisconnected?: (serverId: number) => void;
  /** `quorumListenOnAllIPs` */
  onAllAddresses?: boolean;
  /** `tcpKeepAlive` */
  keepAlive?: boolean;
  /** `cnxTimeout`: for a dial, in milliseconds. Default 5000. */
  cnxTimeoutMs?: number;
  /** `connectAll` dials servers with several addresses anew that have been silent for so long, in milliseconds. Default: never. */
  redialAfterMs?: number;
  /** How long a peer may take to say who it is: `quorumCnxnTimeoutMs`, or syncLimit × tickTime. Default 5000. */
  greetingTimeoutMs?: number;
  /** `electionPortBindRetry`: tries to listen, a second apart; 0 for no end. Default 3. */
  bindAttempts?: number;
  /** Connections at a time. Beyond that, one that has not sent its greeting yields if it can. Default 1000. */
  maxConnections?: number;
}

const DEFAULT_CNX_TIMEOUT_MS = 5000;
const DEFAULT_GREETING_TIMEOUT_MS = 5000;
const DEFAULT_BIND_ATTEMPTS = 3;
const DEFAULT_MAX_CONNECTIONS = 1000;
/**
 * Any caller can claim an ID that the membership does not list, as a joining server does. These two limits keep what such
 * peers can hold to 2 MiB. A notification carries the membership's text, which takes about 100 bytes per server.
 */
const MAX_UNLISTED_PEERS = 64;
const MAX_UNLISTED_MESSAGE_BYTES = 32 << 10;
/** After telling a server with a larger id where we are, its dial is awaited for so long before we tell it again. */
const DIAL_BACK_WAIT_MS = 200;

interface Peer {
  readonly id: number;
  channel: ElectionChannel | null;
  /** When it last said anything, or connected. */
  heardMs: number;
  dial: Dial | null;
  /** Until then we wait to be dialled back. */
  dialsBackUntilMs: number;
  /** The message that has not left. */
  waiting: Uint8Array | null;
  /** The last one that has. */
  last: Uint8Array | null;
}

export class ElectionTransport {
  readonly #options: ElectionTransportOptions;
  readonly #peers = new Map<number, Peer>();
  readonly #greetings = new FairPool<AwaitedGreeting>();
  /** The peers that were in no membership when they connected. */
  readonly #unlisted = new FairPool<Peer>();
  #listeners: PeerListeners | null = null;
  /** Dialled connections on which we only said where we are. */
  readonly #farewells = new Set<Connection>();
  #nextAnonymousId = -1;
  #isClosed = false;

  constructor(options: ElectionTransportOptions) {
    this.#options = options;
  }

  /**
   * Listens where the membership says. Called again, after that has changed, the port moves and connections stay.
   * @param attempts as `bindAttempts`
   * @throws Error when none of the election addresses can be listened on.
   */
  async listen(attempts = this.#options.bindAttempts ?? DEFAULT_BIND_ATTEMPTS): Promise<void> {
    const { clock, log } = this.#options;
    await this.#stopListening();
    const listeners = await listenPersistently(
      () =>
        listenForPeers({
          ...this.#options,
          addresses: this.#ownAddresses,
          onConnection: (connection) => this.#accept(connection),
          onError: (error) => this.#options.log.warn("could not accept an election connection", { error }),
        }),
      {
        clock,
        attempts,
        onFailure: ({ message }) => log.warn("not ready for elections yet, and tries again", { problem: message }),
        isOver: () => this.#isClosed,
      },
    );
    this.#listeners = listeners;
    if (this.#isClosed) await this.close();
  }

  get #ownAddresses(): HostAndPort[] {
    return this.#addressesOf(this.#options.id);
  }

  #addressesOf(serverId: number): HostAndPort[] {
    return electionAddresses(this.#options.members.get(serverId)?.addresses ?? []);
  }

  /** Nothing is sent or received any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const greeting of this.#greetings.entries()) {
      greeting.cancel();
      this.#greetings.delete(greeting);
    }
    for (const connection of this.#farewells) connection.destroy();
    this.#farewells.clear();
    for (const peer of this.#peers.values()) {
      peer.dial?.cancel();
      peer.channel?.close();
    }
    this.#peers.clear();
    await this.#stopListening();
  }

  async #stopListening(): Promise<void> {
    const listeners = this.#listeners;
    this.#listeners = null;
    await listeners?.close();
  }

  /** Those listened on now. */
  get ports(): number[] {
    return this.#listeners?.ports ?? [];
  }

  /** Takes the place of what still waits for that server. A message to ourselves comes back soon. */
  send(to: number, payload: Uint8Array): void {
    const { id, clock, onMessage } = this.#options;
    if (this.#isClosed) return;
    if (to === id) {
      clock.defer(() => {
        if (!this.#isClosed) onMessage(id, payload);
      });
      return;
    }
    if (!this.#peers.has(to) && !this.#options.members.has(to)) return;
    const peer = this.#peer(to);
    peer.waiting = payload;
    if (peer.channel === null) this.#dial(peer);
    else this.#flush(peer);
  }

  /**
   * The election is over: what was said in it is not repeated on new connections. A server that comes back would take it
   * for a vote of today, and wait at a door where nobody leads.
   */
  forgetVotes(): void {
    for (const peer of this.#peers.values()) peer.last = null;
  }

  /** Dials every server that was ever sent to and is not connected, or may be so no longer. */
  connectAll(): void {
    for (const peer of this.#peers.values()) if (peer.channel === null || this.#isSilent(peer)) this.#dial(peer);
  }

  #isSilent({ id, heardMs }: Peer): boolean {
    const { clock, redialAfterMs = Number.POSITIVE_INFINITY } = this.#options;
    return this.#addressesOf(id).length > 1 && clock.monotonicMs() - heardMs >= redialAfterMs;
  }

  /** Whether at least one server has been sent all there was for it: then it is the answer that is missing. */
  haveDelivered(): boolean {
    for (const { waiting } of this.#peers.values()) if (waiting === null) return true;
    return false;
  }

  isConnected(serverId: number): boolean {
    return this.#peers.get(serverId)?.channel != null;
  }

  /** Whether there is a connection, or may be one in a moment: it is being dialled, or has been told to dial us. */
  mayBeHeard(serverId: number): boolean {
    const peer = this.#peers.get(serverId);
    if (peer === undefined) return false;
    return peer.channel !== null || peer.dial !== null || this.#options.clock.monotonicMs() < peer.dialsBackUntilMs;
  }

  #peer(id: number): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = { id, channel: null, heardMs: 0, dial: null, dialsBackUntilMs: 0, waiting: null, last: null };
      this.#peers.set(id, peer);
    }
    return peer;
  }

  #flush(peer: Peer): void {
    const { channel, waiting } = peer;
    if (waiting === null || channel === null || !channel.isReady) return;
    peer.waiting = null;
    peer.last = waiting;
    channel.write(waiting);
  }

  /** Unless that is under way. A connection that there is stays until there is another. */
  #dial(peer: Peer, addresses: readonly HostAndPort[] = this.#addressesOf(peer.id)): void {
    const { network, clock, cnxTimeoutMs = DEFAULT_CNX_TIMEOUT_MS } = this.#options;
    if (peer.dial !== null || clock.monotonicMs() < peer.dialsBackUntilMs) return;
    const usable = addresses.filter(({ host }) => !isEveryAddress(host));
    if (usable.length === 0) {
      this.#options.log.warn("cannot dial a server: no election address of it is known", { serverId: peer.id });
      return this.#forgetUnknown(peer);
    }
    peer.dial = dial({
      handshake: this.#greets,
      network,
      addresses: usable,
      timeoutMs: cnxTimeoutMs,
      onConnect: (connection) => {
        peer.dial = null;
        this.#dialled(peer, connection);
      },
      onFail: (problem) => {
        peer.dial = null;
        this.#options.log.warn("cannot reach a server for elections", { serverId: peer.id, problem });
        this.#hangUp(peer);
        this.#forgetUnknown(peer);
        this.#options.onDisconnected?.(peer.id);
      },
    });
  }

  /** Where this server dials, it says who it is before it proves it. */
  get #greets(): Handshake {
    const { id, handshake = plainHandshake, login = plainHandshake } = this.#options;
    const greeting: Handshake = {
      accept: (_connection, onReady) => onReady(),
      dial: (connection, _host, onReady) => {
        connection.write(encodeElectionGreeting({ serverId: id, addresses: this.#ownAddresses }));
        onReady();
      },
    };
    return inTurn(handshake, inTurn(greeting, login));
  }

  #dialled(peer: Peer, connection: Connection): void {
    const { id, clock, cnxTimeoutMs = DEFAULT_CNX_TIMEOUT_MS } = this.#options;
    if (peer.id < id) return this.#keep(peer, connection);
    peer.dialsBackUntilMs = clock.monotonicMs() + DIAL_BACK_WAIT_MS;
    this.#farewells.add(connection);
    const linger = clock.setTimer(cnxTimeoutMs, () => connection.destroy());
    connection.onClose = () => {
      linger.cancel();
      this.#farewells.delete(connection);
    };
    connection.end();
  }

  #accept(connection: Connection): void {
    const {
      clock,
      greetingTimeoutMs = DEFAULT_GREETING_TIMEOUT_MS,
      maxConnections = DEFAULT_MAX_CONNECTIONS,
      login = plainHandshake,
    } = this.#options;
    if (this.#isClosed) return connection.destroy();
    const peer = remoteEnd(connection);
    if (this.#greetings.size + this.#peers.size >= maxConnections && !this.#evictGreetingFor(connection)) {
      this.#options.log.warn("refused an election connection: too many", { peer, maxConnections });
      return connection.destroy();
    }
    const awaited = new AwaitedGreeting({
      connection,
      clock,
      timeoutMs: greetingTimeoutMs,
      onGreeting: (greeting, rest) => {
        this.#greetings.delete(awaited);
        login.accept(connection, () => this.#greeted(connection, greeting));
        if (rest.length > 0) connection.onData(rest);
      },
      onFail: (problem) => {
        this.#greetings.delete(awaited);
        if (problem !== null) this.#refused(peer, problem);
      },
    });
    this.#greetings.add(awaited, connection.remoteAddress);
  }

  #evictGreetingFor({ remoteAddress }: Connection): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const victim = this.#greetings.evictFor(remoteAddress, ({ sinceMs }) => nowMs - sinceMs >= IDLE_CONNECTION_MS);
    victim?.cancel();
    return victim !== undefined;
  }

  /** Counts a peer that no membership lists. @returns false if there are too many, and none of them yields */
  #admitUnlisted(peer: Peer, { remoteAddress }: Connection): boolean {
    const { clock, members } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#unlisted.delete(peer);
    if (this.#unlisted.size >= MAX_UNLISTED_PEERS) {
      const isIdle = ({ id, heardMs }: Peer): boolean => members.has(id) || nowMs - heardMs >= IDLE_CONNECTION_MS;
      const victim = this.#unlisted.evictFor(remoteAddress, isIdle);
      if (victim === undefined) return false;
      // One that has become a member only gives up its place.
      if (!members.has(victim.id)) this.#drop(victim);
    }
    peer.heardMs = nowMs;
    this.#unlisted.add(peer, remoteAddress);
    return true;
  }

  #drop(peer: Peer): void {
    peer.dial?.cancel();
    this.#hangUp(peer);
    this.#forgetUnknown(peer);
  }

  #refused(peer: string, problem: string): void {
    this.#options.log.warn("closed an election connection", { peer, problem });
  }

  #greeted(connection: Connection, greeting: ElectionGreeting): void {
    if (this.#isClosed) return connection.destroy();
    const { id } = this.#options;
    if (greeting.serverId === id) return this.#impostor(connection, greeting);
    // Observers of old have no id; we name them, and cannot dial them.
    const isAnonymous = greeting.serverId === ANONYMOUS_OBSERVER;
    const peer = this.#peer(isAnonymous ? this.#nextAnonymousId-- : greeting.serverId);
    if (!this.#options.members.has(peer.id) && !this.#admitUnlisted(peer, connection)) {
      this.#refused(remoteEnd(connection), `${MAX_UNLISTED_PEERS} servers that are not members are connected already`);
      this.#drop(peer);
      return hangUp(connection);
    }
    if (isAnonymous || peer.id > id) return this.#keep(peer, connection);
    hangUp(connection);
    // It has no connection to us, or would not have dialled, whatever we think we have.
    this.#hangUp(peer);
    const addresses = greeting.addresses.filter(({ host }) => !isEveryAddress(host));
    this.#dial(peer, addresses.length > 0 ? addresses : this.#addressesOf(peer.id));
  }

  #hangUp(peer: Peer): void {
    peer.channel?.close();
    peer.channel = null;
  }

  #impostor(connection: Connection, { addresses }: ElectionGreeting): void {
    const peer = remoteEnd(connection);
    hangUp(connection);
    this.#options.log.warn("a server with this server's own id takes part in the election: give each its own myid", {
      serverId: this.#options.id,
      peer,
      itsAddresses: addresses.map(formatHostAndPort).join(" "),
    });
  }

  /** This is the connection with that server from now on. */
  #keep(peer: Peer, connection: Connection): void {
    const before = peer.channel;
    const channel = new ElectionChannel({
      connection,
      ...(this.#options.members.has(peer.id) ? {} : { maxMessageBytes: MAX_UNLISTED_MESSAGE_BYTES }),
      onMessage: (payload) => {
        peer.heardMs = this.#options.clock.monotonicMs();
        this.#options.onMessage(peer.id, payload);
      },
      onReady: () => this.#flush(peer),
      onClose: ({ problem, isNonsense }) => {
        peer.channel = null;
        if (isNonsense) this.#refused(`server ${peer.id} at ${channel.remoteEnd}`, problem);
        this.#forgetUnknown(peer);
        this.#options.onDisconnected?.(peer.id);
      },
    });
    const hasMoved = before !== null && before.remoteAddress !== channel.remoteAddress;
    if (hasMoved && this.#addressesOf(peer.id).length === 1) {
      this.#options.log.warn("a server's election connection now comes from another host: is its myid used twice?", {
        serverId: peer.id,
        before: before.remoteEnd,
        now: channel.remoteEnd,
      });
    }
    before?.close();
    // Greeting it now would make it give this connection up.
    peer.dial?.cancel();
    peer.dial = null;
    peer.dialsBackUntilMs = 0;
    peer.channel = channel;
    peer.heardMs = this.#options.clock.monotonicMs();
    peer.waiting ??= peer.last;
    this.#flush(peer);
  }

  /** What was never in a membership is not remembered once it is gone. */
  #forgetUnknown(peer: Peer): void {
    if (this.#options.members.has(peer.id)) return;
    this.#peers.delete(peer.id);
    this.#unlisted.delete(peer);
  }
}

function hangUp(connection: Connection): void {
  connection.onData = connection.onEnd = connection.onClose = () => {};
  connection.destroy();
}
