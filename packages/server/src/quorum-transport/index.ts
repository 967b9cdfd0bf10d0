/**
 * Server-to-server transport: election connections, quorum packets and snapshot streams. Wire-compatible with Apache
 * ZooKeeper.
 */

export { isHostName } from "./dial.ts";
export { ElectionTransport } from "./election-transport.ts";
export { dialLeader } from "./learner-dialer.ts";
export type { PeerListenError } from "./listen-for-peers.ts";
export { listenWithRetry, UNLIMITED_ATTEMPTS } from "./listen-with-retry.ts";
export { PacketReader, SKIPPED_IDENTITIES } from "./packet-reader.ts";
export type { PacketStream } from "./packet-stream.ts";
export { peerHandshakeStage } from "./peer-handshake-stage.ts";
export { chainHandshakes, PeerLogin, type PeerLoginOptions } from "./peer-login.ts";
export { QuorumListener } from "./quorum-listener.ts";
export { serverIdCheck } from "./server-id-check.ts";
