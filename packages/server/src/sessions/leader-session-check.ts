import { ErrorCode } from "@vivarium/core/protocol";
import type { SessionTracker } from "./session-tracker.ts";

export interface LeaderCheckOptions {
  readonly local: SessionTracker;
  readonly global: SessionTracker;
  /** The global sessions at the start of the term. */
  readonly inherited: ReadonlySet<bigint>;
  /** This server's ID, which is the top byte of every session ID that it issues. */
  readonly serverId: number;
}

const SERVER_BITS = 8;
const TIME_BITS = 56n;

/**
 * Creates the check by which a leader decides whether a session may write when local sessions are enabled. The leader
 * cannot know the local sessions of other servers, so it trusts those servers. Only a global session may create
 * ephemerals. A session that was global when the term began is never taken for a local one, so that a replayed write cannot
 * apply after the end of its session.
 * @see LeaderSessionTracker, checkSession and checkGlobalSession
 */
export function leaderSessionCheck({ local, global, inherited, serverId }: LeaderCheckOptions) {
  const ownServerId = BigInt.asIntN(SERVER_BITS, BigInt(serverId));
  return ({ sessionId, owner }: { sessionId: bigint; owner: object | null }, isEphemeral: boolean): number => {
    if (local.get(sessionId) !== undefined)
      return isEphemeral ? ErrorCode.EPHEMERALONLOCALSESSION : local.check(sessionId, owner);
    const mayBeLocal =
      global.get(sessionId) === undefined && !inherited.has(sessionId) && sessionId >> TIME_BITS !== ownServerId;
    return mayBeLocal && !isEphemeral ? ErrorCode.OK : global.check(sessionId, owner);
  };
}
