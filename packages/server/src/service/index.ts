/**
 * The client-facing core of a server: `StandaloneServer`, and the parts from which the `ensemble` module builds a
 * member.
 */

export { BaseServer, type BaseServerOptions } from "./base-server.ts";
export { clientCapacityOf, estimateClientMemory, type PlannedServer } from "./client-capacity.ts";
export { type Address, ClientPort, type FourLetterWordHandler } from "./client-port.ts";
export { ContainerReaper } from "./container-reaper.ts";
export { crc32, Database } from "./database.ts";
export type { DigestAlarm } from "./digest-alarm.ts";
export { DIGEST_ERRORS } from "./digest-alarm.ts";
export { DiskMonitor } from "./disk-monitor.ts";
export type { EnsembleStatus, LeaderMetrics, ObserverLink, RepairStatus } from "./ensemble-status.ts";
export {
  hasOnlyVoter,
  hasStaticMembership,
  isConfiguredAlone,
  type LoadedDirectory,
  membershipInTree,
} from "./member-directory.ts";
export { watchForPauses } from "./pause-monitor.ts";
export { RemovedTenants } from "./removed-tenants.ts";
export { type RunningServer, type StopOptions, startOrCleanUp } from "./running-server.ts";
export { createEnvironment, type IoThreads, type ServerEnvironment, type ServerEvent } from "./server-environment.ts";
export type { ServerInService } from "./server-in-service.ts";
export type { ServerStatus } from "./server-status.ts";
export { type OtherMembers, SESSION_PASSWORD_ADVICE, SessionSecret } from "./session-secret.ts";
export { StandaloneServer } from "./standalone-server.ts";
export { supervised } from "./supervised-environment.ts";
export { Termination } from "./termination.ts";
export { FULL_VERSION, VIVARIUM_VERSION } from "./version.ts";
export { ZooKeeperServer } from "./zookeeper-server.ts";
