import type { PeerContext } from "./peer-context.ts";

/**
 * Ends the term if too many entries wait for the disk. A quorum can commit without a member whose disk is slow or
 * hangs, even if it is the leader, so that member's unflushed entries would eventually fill its memory. The next term
 * begins once the log is drained.
 */
export function leaveIfDiskIsBehind(peer: PeerContext): void {
  if (peer.unflushedBytes() <= peer.config.maxUnflushedBytes) return;
  peer.lookAgain({ reason: "this server's disk is behind by more than maxUnflushedBytes", reload: false });
}
