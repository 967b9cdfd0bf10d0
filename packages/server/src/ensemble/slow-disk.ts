import type { PeerContext } from "./peer-context.ts";

/**
 * A quorum commits without a member whose disk is slow or hangs, be it the leader, and what that has still to write would fill
 * its memory. It gives its role up instead; the next one begins when its log is drained.
 */
export function leaveIfDiskIsBehind(peer: PeerContext): void {
  if (peer.unflushedBytes() <= peer.config.maxUnflushedBytes) return;
  peer.lookAgain({ reason: "this server's disk is behind by more than maxUnflushedBytes", reload: false });
}
