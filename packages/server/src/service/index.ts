/**
 * The client-facing core of a server: `StandaloneServer`, and the parts from which the `ensemble` module builds a
 * member.
 */

export { requiredSchemes } from "../auth/required-authentication.ts";
export { ClientConnection } from "../connections/client-connection.ts";
export type { ClientListener } from "../connections/client-listener.ts";
export { PauseReason } from "../connections/read-control.ts";
export type { PendingRequest } from "../connections/receive-buffer.ts";
export { environmentEntries } from "../four-letter-words/environment.ts";
export { trace } from "../four-letter-words/commands.ts";
export { type MonitorLine, monitorLines } from "../four-letter-words/monitor.ts";
export { collectMetrics, metricDefinitions } from "../metric-tables/all-metrics.ts";
export type { Metric, Sample } from "../metric-tables/metric.ts";
export { CpuMonitor } from "../metrics/cpu-monitor.ts";
export { RecentQuantiles } from "../metrics/recent-quantiles.ts";
export { SampledTimer } from "../metrics/sampled-timer.ts";
export { ServerStats } from "../metrics/server-stats.ts";
export { Distribution } from "../metrics/summary.ts";
export type { Requester } from "../requests/committer.ts";
export { LIGHT_WRITE_BYTES } from "../requests/heavy-writes.ts";
export { LeaderPath } from "../requests/leader-path.ts";
export { writeLimitBytesOf } from "../requests/memory-limit.ts";
export { ReadOnlyPath } from "../requests/read-only-path.ts";
export { isWrite } from "../requests/routes.ts";
export type { Read, TrafficHost, TrafficMonitor } from "../requests/traffic-monitor.ts";
export type { OwnedWrite, WriteHost, WritePath } from "../requests/write-path.ts";
export { leaderSessionCheck } from "../sessions/leader-session-check.ts";
export { ListeningClock, type ListeningTime } from "../sessions/listening-clock.ts";
export type { Session } from "../sessions/session.ts";
export { SessionExpiry } from "../sessions/session-expiry.ts";
export { SessionIds } from "../sessions/session-ids.ts";
export type { ResumeResult, Resumption, SessionPolicy } from "../sessions/session-policy.ts";
export { newSession, SessionTracker } from "../sessions/session-tracker.ts";
export { Sessions } from "../sessions/sessions.ts";
export { UnreachableSessions } from "../sessions/unreachable-sessions.ts";
export { type Address, ClientPort } from "./client-port.ts";
export { ContainerReaper } from "./container-reaper.ts";
export { crc32, Database } from "./database.ts";
export { DiskMonitor } from "./disk-monitor.ts";
export type { LeaderMetrics, ObserverLink, RepairStatus } from "./ensemble-status.ts";
export { watchForPauses } from "./pause-monitor.ts";
export { type RunningServer, type StopOptions, startOrCleanUp } from "./running-server.ts";
export { createEnvironment, type IoThreads, type ServerEnvironment } from "./server-environment.ts";
export type { ServerInService } from "./server-in-service.ts";
export type { ServerStatus } from "./server-status.ts";
export { SESSION_PASSWORD_ADVICE, SessionSecret } from "./session-secret.ts";
export { StandaloneServer, type StandaloneServerOptions } from "./standalone-server.ts";
export { supervised, supervisedEnvironment } from "./supervised-environment.ts";
export { Termination } from "./termination.ts";
export { FULL_VERSION, VIVARIUM_VERSION } from "./version.ts";
export { ZooKeeperServer } from "./zookeeper-server.ts";
