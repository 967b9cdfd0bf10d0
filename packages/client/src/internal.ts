/** Helpers shared with the other Vivarium packages. They are not public API and may change in any release. */
export { ADVICE, errorMessage, internalSizes } from "@vivarium/core/base";
export { isMarker, parentOf, pathProblem } from "@vivarium/core/protocol";
export { digestId } from "./acl.ts";
export { bindToCaller, CallerContext, runDetached } from "./caller-context.ts";
export { hostProblem, parseConnectString, redactConnectString } from "./connect-string.ts";
export { copyAcl, copyData, copyOptions, copyValue } from "./copy-arguments.ts";
export {
  checkWaitOptions,
  Deadline,
  type DeadlineContext,
  sessionEventWhere,
  WAIT_OPTIONS,
  withDeadline,
} from "./deadline.ts";
export { memberClientAddress } from "./ensemble-config.ts";
export { viewMembers } from "./ensemble-view.ts";
export { ABORTED, markMayHaveHappened } from "./errors.ts";
export type { WaitersQuery, WaitersResult } from "./extensions/wait-queues.ts";
export { checkOptions, type OptionNames } from "./known-options.ts";
export { NO_CONNECT_WARNING, PACED } from "./options.ts";
export { registerErrors } from "./register-errors.ts";
export {
  BULK,
  bulkOfSize,
  ignoring,
  isClientTerminated,
  isSessionReplaced,
  isTransient,
  NO_TIMEOUT,
  REPORT_QUOTA,
  retry,
  retryIgnoringNoNode,
  retryInSession,
  SEND_ONCE,
} from "./retry.ts";
export {
  type TenantServer,
  type TenantsView,
  type TenantsViewOptions,
  type TenantView,
  viewTenants,
} from "./tenants-view.ts";
export { withJson } from "./to-json.ts";
export { allowCommit, chrootOf } from "./transaction.ts";
export {
  batchSize,
  canSendNow,
  countLocks,
  findChildren,
  getLifetime,
  listWaiters,
  lockRemainingMs,
  needsSyncBeforeLock,
  onAuthAdded,
  paced,
  rejectsCalls,
  sleepCount,
  stalledMs,
  unconfirmedSleepMs,
} from "./zookeeper.ts";
