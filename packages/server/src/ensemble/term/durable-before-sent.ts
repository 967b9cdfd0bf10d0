import { invariant } from "@vivarium/core/base";
import { type BorrowedPacket, QuorumPacketType, zxidCounter } from "@vivarium/core/protocol";
import type { Storage } from "../../storage/index.ts";

/**
 * Asserts that the state that a packet announces or acknowledges is durable, just before the packet is sent. The ZAB
 * state machines already order their outputs that way. This check queries the storage directly, so it also covers the
 * code between the state machines and the storage.
 *
 * @param epoch the epoch of the current term
 * @param isRepair whether the term only copies the data for a repair or a join
 */
export function assertDurableBeforeSent(
  { type, zxid }: BorrowedPacket,
  storage: Storage,
  epoch: number,
  isRepair = false,
): void {
  switch (type) {
    case QuorumPacketType.LEADERINFO:
      return invariant(storage.epochs.acceptedEpoch >= epoch, "an epoch is durable before it is proposed");
    case QuorumPacketType.ACKEPOCH:
      return invariant(storage.epochs.acceptedEpoch >= epoch, "an epoch is durable before it is acknowledged");
    case QuorumPacketType.NEWLEADER:
      return invariant(storage.epochs.currentEpoch === epoch, "currentEpoch is durable before NEWLEADER is sent");
    case QuorumPacketType.DURABLE:
      return invariant(zxid <= storage.lastFlushed, "a proposal is durable before DURABLE announces it");
    case QuorumPacketType.ACK:
      if (zxidCounter(zxid) > 0) {
        const isFlushed = zxid <= storage.lastFlushed;
        return invariant(isFlushed, "a proposal is durable before it is acknowledged");
      }
      // A member under repair acknowledges under an alias ID, which counts towards no quorum.
      if (isRepair) return;
      return invariant(
        storage.epochs.currentEpoch === epoch,
        "currentEpoch is durable before NEWLEADER is acknowledged",
      );
  }
}
