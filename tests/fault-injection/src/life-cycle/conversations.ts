/** The valid beginning of a connection in each protocol that a server speaks, after TLS. */
import { decode, encode, Reader, Writer } from "@vivarium/core/jute";
import {
  ConnectRequest,
  encodeElectionGreeting,
  encodeInt,
  encodeNotification,
  encodeQuorumAuth,
  LearnerInfo,
  OpCode,
  QuorumAuthStatus,
  QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  readQuorumAuth,
  SaslToken,
  ServerState,
} from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { DigestMd5Client, MAX_TOKEN_BYTES } from "@vivarium/core/sasl";
import { requestFrame } from "@vivarium/test-support";
import { join, pick } from "../fuzz/mutations.ts";
import { USER } from "../fuzz/sasl-fuzzer.ts";
import { TIMEOUT_MS } from "./configuration.ts";

export interface Channel {
  readonly random: SeededRandom;
  /** Queues bytes. Everything that is queued before a `receive` is sent in one write. */
  send(bytes: Uint8Array): void;
  /** Resolves with the server's next bytes, or rejects if the connection has ended or stalled. */
  receive(): Promise<Uint8Array>;
}

/** Resolves when the server has answered in the port's protocol, which shows that it accepted the handshake. */
export type Conversation = (channel: Channel) => Promise<void>;

const NOTHING: Uint8Array = new Uint8Array(0);
/** The frame length, xid, zxid and error code that precede the body of a reply. */
const REPLY_HEADER_BYTES = 20;
/** The lowest ID that the fuzzer uses as a peer that is not a member. */
const UNLISTED_ID = 100;

const framed = (payload: Uint8Array): Uint8Array => join(encodeInt(payload.length), payload);

export const clientConversation: Conversation = async ({ random, send, receive }) => {
  if (random.int(4) === 0) {
    send(Buffer.from(pick(random, ["ruok", "srvr", "cons"])));
    await receive();
    return;
  }
  // Most clients resume an expired session, which needs no transaction.
  const sessionId = random.int(4) === 0 ? 0n : 1n;
  const session = { timeOut: TIMEOUT_MS, sessionId, passwd: new Uint8Array(16) };
  send(framed(encode(ConnectRequest, { protocolVersion: 0, lastZxidSeen: 0, ...session })));
  await receive();
  if (sessionId !== 0n) return;
  const login = new DigestMd5Client({ ...USER, service: "zookeeper", host: "zk-sasl-md5", random });
  for (let token = await login.respond(NOTHING), xid = 1; token !== null; xid++) {
    send(requestFrame({ type: OpCode.sasl, record: encode(SaslToken, { token }) }, xid));
    const reply = await receive();
    token = await login.respond(decode(SaslToken, reply.subarray(REPLY_HEADER_BYTES)).token ?? NOTHING);
  }
};

export function httpConversation(path: string): Conversation {
  return async ({ send, receive }) => {
    send(Buffer.from(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`));
    await receive();
  };
}

export function electionGreeting(random: SeededRandom): Uint8Array {
  // A server dials back to a peer with a lower ID, such as 0. Nothing listens at this address.
  const serverId = pick(random, [0, UNLISTED_ID, UNLISTED_ID + random.int(200)]);
  if (random.int(4) > 0) return encodeElectionGreeting({ serverId, addresses: [{ host: "127.0.0.1", port: 1 }] });
  // The greeting of ZooKeeper 3.4 is only the ID, or the largest 64-bit integer for an observer that has none.
  return random.int(2) === 0 ? join(encodeInt(0), encodeInt(serverId)) : join(encodeInt(2 ** 31 - 1), encodeInt(-1));
}

export const FIRST_LOGIN_PACKET = encodeQuorumAuth({ status: QuorumAuthStatus.inProgress, token: NOTHING });

export function electionConversation(logsIn: boolean): Conversation {
  return async (channel) => {
    channel.send(electionGreeting(channel.random));
    if (logsIn) await logIn(channel);
    const vote = { leader: UNLISTED_ID, zxid: 0, electionEpoch: 1, peerEpoch: 0 };
    channel.send(framed(encodeNotification({ state: ServerState.LOOKING, ...vote, version: 2, config: null })));
    await channel.receive();
  };
}

/** Joins as an observer, on the leader's quorum port or a follower's observer port. */
export function observerConversation(logsIn: boolean): Conversation {
  return async (channel) => {
    const { random, send, receive } = channel;
    const sendPacket = (type: number, data: Uint8Array): void => {
      const writer = new Writer();
      QuorumPacket.write(writer, quorumPacket(type, 0, data));
      send(writer.copy());
    };
    if (logsIn) await logIn(channel);
    const info = { serverid: UNLISTED_ID + random.int(8), protocolVersion: 0x10000, configVersion: 0 };
    sendPacket(QuorumPacketType.OBSERVERINFO, encode(LearnerInfo, info));
    await receive();
    // This starts a sync, which costs the server far more than a handshake.
    if (random.int(16) === 0) sendPacket(QuorumPacketType.ACKEPOCH, encodeInt(0));
  };
}

async function logIn({ random, send, receive }: Channel): Promise<void> {
  const login = new DigestMd5Client({ ...USER, service: "zookeeper-quorum", host: "zk-quorum-sasl-md5", random });
  await login.respond(NOTHING);
  send(FIRST_LOGIN_PACKET);
  const challenge = readQuorumAuth(new Reader(await receive()), MAX_TOKEN_BYTES)?.token ?? NOTHING;
  send(encodeQuorumAuth({ status: QuorumAuthStatus.inProgress, token: await login.respond(challenge) }));
  // Otherwise the first protocol message follows the last token in the same write.
  if (random.int(2) === 0) await receive();
}
