/** Helpers shared with the other Vivarium packages. They are not public API and may change in any release. */
export { errorMessage } from "@vivarium/core/base";
export { Deadline, withDeadline, type DeadlineContext } from "./patience.ts";
export {
  NO_TIMEOUT,
  isClientTerminated,
  isSessionReplaced,
  retryOnConnectionLoss,
  retryIgnoringNoNode,
  retryIgnoring,
  untilConnected,
} from "./persist.ts";
