/** The request pipeline: session setup, authentication, dispatch, admission, write paths and the committer. */

export type { RequestLimits } from "./admission.ts";
export { ClientAuthenticator } from "./client-authenticator.ts";
export { Committer, type CommitterHost, type Requester } from "./committer.ts";
export { LIGHT_WRITE_BYTES, writeLimits } from "./heavy-writes.ts";
export { LeaderPath, type Replication } from "./leader-path.ts";
export { LocalSessionPath } from "./local-session-path.ts";
export { PipelineMeter } from "./pipeline-meter.ts";
export { RateLimits } from "./rates/rate-limits.ts";
export { answerTenantReport, tenantUsages } from "./rates/tenant-usage.ts";
export { ReadOnlyPath } from "./read-only-path.ts";
export { RequestDispatcher } from "./request-dispatcher.ts";
export { identityOf, nameOf, pathsOf } from "./request-summary.ts";
export { isWrite } from "./routes.ts";
export { SessionCloser } from "./session-closer.ts";
export { SessionEstablisher } from "./session-establisher.ts";
export { StreamReopener } from "./stream-reopener.ts";
export type { Read, TrafficHost, TrafficMonitor } from "./traffic-monitor.ts";
export {
  internalWrite,
  OPEN_GATE,
  type OwnedWrite,
  type WriteGate,
  type WriteHost,
  type WritePath,
} from "./write-path.ts";
