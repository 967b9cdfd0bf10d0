import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { type Member, QuorumPacketType, readElectionGreeting } from "@vivarium/core/protocol";
import {
  type Connection,
  continueHandshakeAfter,
  type Handshake,
  isWildcardAddress,
  type LogThrottle,
  plainHandshake,
} from "@vivarium/core/runtime";
import { aliasOf } from "../zab/index.ts";
import { AuthExchange } from "./auth-exchange.ts";

export interface ServerIdCheckOptions {
  readonly port: keyof typeof ID_READERS;
  /** This server's own ID, which no connecting peer may claim. */
  readonly ownId: number | undefined;
  /** The active and the proposed members. Read for each connection, because they can change. */
  readonly members: ReadonlyMap<number, Member>;
  /** Whether servers that the membership does not list may connect (`ssl.quorum.allowUnlistedServers`). */
  readonly allowsUnlisted: boolean;
  readonly log: LogThrottle;
}

/**
 * The offset at which the server ID ends in a learner's first packet. The ID follows the packet's type, zxid and data
 * length.
 */
const LEARNER_ID_END = 4 + 8 + 4 + 8;

/**
 * For each port, a function that reads the server ID that the peer claims. It returns undefined if more bytes have to
 * arrive.
 */
const ID_READERS = {
  election: (reader: Reader): number | undefined => readElectionGreeting(reader)?.serverId,
  quorum: (reader: Reader): number | undefined => {
    if (reader.remaining < LEARNER_ID_END) return undefined;
    const type = reader.int();
    reader.skip(8);
    const isLearnerInfo = type === QuorumPacketType.FOLLOWERINFO || type === QuorumPacketType.OBSERVERINFO;
    if (!isLearnerInfo || reader.int() < 8) {
      throw new ProtocolError(`expected FOLLOWERINFO or OBSERVERINFO with a server ID, got a packet of type ${type}`);
    }
    return reader.number();
  },
};

/**
 * Creates the handshake step that checks a peer's server ID against its TLS certificate. It does nothing on outgoing
 * connections, or if host verification is disabled.
 */
export function serverIdCheck(options: ServerIdCheckOptions): Handshake {
  return {
    ...plainHandshake,
    accept: (connection, onReady) => {
      const verifyServer = connection.security?.verifyServer;
      if (verifyServer === undefined) onReady();
      else new ServerIdVerification(connection, onReady, { ...options, verifyServer });
    },
  };
}

interface ServerIdVerificationOptions extends ServerIdCheckOptions {
  verifyServer(hosts: readonly string[]): Promise<string | null>;
}

/**
 * Checks the server ID that a connecting peer claims against its TLS certificate. The ID comes after the TLS handshake,
 * in the election greeting or in the learner's first packet. This handshake step reads the ID and buffers those bytes
 * until the certificate is verified.
 */
class ServerIdVerification extends AuthExchange {
  readonly #options: ServerIdVerificationOptions;
  #isVerifying = false;
  #hasEnded = false;

  constructor(connection: Connection, onReady: () => void, options: ServerIdVerificationOptions) {
    super(connection, onReady);
    this.#options = options;
  }

  /**
   * Reads the claimed server ID and starts its verification. It consumes no bytes, because the protocol reads the same
   * bytes afterwards.
   */
  protected take(reader: Reader): boolean {
    if (this.#isVerifying) return false;
    const { offset } = reader;
    const serverId = ID_READERS[this.#options.port](reader);
    reader.offset = offset;
    if (serverId === undefined) return false;
    this.#verify(this.#ownerOf(serverId));
    return false;
  }

  /** A member that copies its data connects to the quorum port under an alias. It must show that member's certificate. */
  #ownerOf(serverId: number): number {
    const { port, members } = this.#options;
    if (port !== "quorum" || members.has(serverId)) return serverId;
    return [...members.keys()].find((id) => aliasOf(id) === serverId) ?? serverId;
  }

  #verify(serverId: number): void {
    const { connection } = this;
    const { ownId, members, allowsUnlisted, verifyServer } = this.#options;
    this.#isVerifying = true;
    connection.pause();
    if (serverId === ownId) {
      return this.fail(new Error(`it claims to be server ${serverId}, which is this server: check its myid`));
    }
    // A line with 0.0.0.0 names no host that a certificate could be compared with, so it counts as unlisted.
    const addresses = members.get(serverId)?.addresses ?? [];
    const hosts = addresses.map(({ host }) => host).filter((host) => !isWildcardAddress(host));
    if (hosts.length === 0 && !allowsUnlisted) {
      const problem = `server ${serverId} is not in the membership with a host, and ssl.quorum.allowUnlistedServers is false`;
      return this.fail(new Error(problem));
    }
    continueHandshakeAfter(connection, verifyServer(hosts), (problem) => {
      if (problem !== null) return this.fail(new Error(`it claims to be server ${serverId}, but ${problem}`));
      if (hosts.length === 0) this.#warnOfUnlisted(serverId);
      connection.resume();
      this.complete({ hasEnded: this.#hasEnded });
    });
  }

  #warnOfUnlisted(serverId: number): void {
    const { remoteAddress: peer, security } = this.connection;
    this.#options.log.warn(
      "accepted a server that is not in the membership; ssl.quorum.allowUnlistedServers=false refuses it",
      { serverId, peer, subject: security?.certificate?.subject },
    );
  }

  /**
   * Postpones the end of the stream while a verification is running. A server with a smaller ID ends the connection
   * right after its greeting, and that greeting must still be delivered.
   */
  protected ended(): void {
    if (this.#isVerifying) this.#hasEnded = true;
    else this.connection.end();
  }

  protected dispose(): void {}
}
