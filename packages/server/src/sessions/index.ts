/** The state and expiry of sessions. Knows nothing about sockets or requests. */

export { type Expiring, ExpiryQueue } from "./expiry-queue.ts";
export { leaderSessionCheck } from "./leader-session-check.ts";
export { ListeningClock, type ListeningTime } from "./listening-clock.ts";
export type { Session } from "./session.ts";
export { SessionExpiry } from "./session-expiry.ts";
export { SessionFloodLimit } from "./session-flood-limit.ts";
export { SessionIds } from "./session-ids.ts";
export type { ResumeAnswer, Resumption, SessionPolicy } from "./session-policy.ts";
export { newSession, OWN_CLIENTS, SessionTracker } from "./session-tracker.ts";
export { Sessions } from "./sessions.ts";
export { UnreachableSessions } from "./unreachable-sessions.ts";
