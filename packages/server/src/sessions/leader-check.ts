/**
 * Whether a session may write, asked of a leader in whose ensemble there are local sessions: its own it knows, those of
 * other servers it does not, and takes their word for it. Only a global session may have ephemerals.
 * @see LeaderSessionTracker, checkSession and checkGlobalSession
 */
import { ErrorCode } from "@vivarium/core/protocol";
import type { OwnedWrite } from "../requests/write-path.ts";
import type { SessionTracker } from "./session-tracker.ts";

export interface LeaderCheckOptions {
  readonly local: SessionTracker;
  readonly global: SessionTracker;
  /** This server's, which all ids that it has given begin with. */
  readonly serverId: number;
}

const SERVER_BITS = 8;
const TIME_BITS = 56n;

export function leaderCheck({ local, global, serverId }: LeaderCheckOptions) {
  const own = BigInt.asIntN(SERVER_BITS, BigInt(serverId));
  return ({ sessionId, owner }: OwnedWrite, isEphemeral: boolean): number => {
    if (local.get(sessionId) !== undefined)
      return isEphemeral ? ErrorCode.EPHEMERALONLOCALSESSION : local.check(sessionId, owner);
    const mayBeLocal = global.get(sessionId) === undefined && sessionId >> TIME_BITS !== own;
    return mayBeLocal && !isEphemeral ? ErrorCode.OK : global.check(sessionId, owner);
  };
}
