/** Helpers shared with the other Vivarium packages. They are not public API and may change in any release. */
export { errorMessage } from "@vivarium/core/base";
export { Deadline, type DeadlineContext, withDeadline } from "./deadline.ts";
export {
  isClientTerminated,
  isSessionReplaced,
  NO_TIMEOUT,
  retryIgnoring,
  retryIgnoringNoNode,
  retryOnConnectionLoss,
  untilConnected,
} from "./retry.ts";
