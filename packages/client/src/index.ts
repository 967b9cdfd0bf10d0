/** The TypeScript client for ZooKeeper. */
export type { DetectorChoice, DetectorKind } from "@vivarium/core/failure-detector";
export {
  type ACL,
  type ClientInfo,
  CREATOR_ALL_ACL,
  CreateMode,
  ErrorCode,
  type Id,
  type MemberAddress,
  OPEN_ACL_UNSAFE,
  Perms,
  READ_ACL_UNSAFE,
  type Stat,
  type Zxid,
} from "@vivarium/core/protocol";
export type { Clock, Network, Random, Timer, TimerOptions, TlsOptions } from "@vivarium/core/runtime";
export { acl, digestACL, ipACL, worldACL } from "./acl.ts";
export type { BackoffOptions } from "./backoff.ts";
export type * from "./call-options.ts";
export { childPath } from "./child-path.ts";
export {
  CodecError,
  type DataCodec,
  gzip,
  json,
  type SchemaIssue,
  type SchemaResult,
  type StandardSchema,
  schema,
  text,
} from "./codec.ts";
export type { Host } from "./connect-string.ts";
export type { Counters } from "./counters.ts";
export type { AuthCredential } from "./credentials.ts";
export type { WaitOptions } from "./deadline.ts";
export { REQUEST_CHANNEL, type RequestTrace } from "./diagnostics.ts";
export type { EnsembleConfig, EnsembleMember } from "./ensemble-members.ts";
export {
  type EnsembleView,
  type EnsembleViewOptions,
  type ServerView,
  viewEnsemble,
} from "./ensemble-view.ts";
export {
  AbortError,
  ApiError,
  AuthFailedError,
  BadArgumentsError,
  BadVersionError,
  ClientOptionError,
  ClosedError,
  ConnectionLossError,
  DataInconsistencyError,
  EphemeralOnLocalSessionError,
  InvalidACLError,
  InvalidCallbackError,
  MarshallingError,
  NewConfigNoQuorumError,
  NoAuthError,
  NoChildrenForEphemeralsError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  NotReadOnlyError,
  NoWatcherError,
  OperationTimeoutError,
  QueueFullError,
  QuotaExceededError,
  ReconfigDisabledError,
  ReconfigInProgressError,
  ReplyTooLargeError,
  RequestError,
  RequestTimeoutError,
  RuntimeInconsistencyError,
  SessionClosedRequireSaslAuthError,
  SessionExpiredError,
  SessionMovedError,
  SystemError,
  ThrottledOpError,
  UnimplementedError,
  UnknownSessionError,
} from "./errors.ts";
export type { ChildrenWithData, ChildrenWithDataOptions, ChildWithData } from "./extensions/children-with-data.ts";
export type { ChildListing, ChildrenPage, ListChildrenOptions } from "./extensions/list-children.ts";
export { type FourLetterWordOptions, fourLetterWord } from "./four-letter-word.ts";
export type { ClientLogger } from "./logger.ts";
export type { KerberosLogin, PasswordLogin, SaslOptions } from "./login.ts";
export type { CreateResult, GetACLResult, GetChildrenResult, GetDataResult } from "./operations.ts";
export type { ClientOptions } from "./options.ts";
export type { Data } from "./request.ts";
export type { SrvResolver } from "./server-list.ts";
export type { SessionEvent, SessionInfo, SessionState } from "./session-event.ts";
export type { ClientTracer } from "./spans.ts";
export type { ReadResult, ReadTransaction, Transaction } from "./transaction.ts";
export type { EnsurePathOptions } from "./tree-operations.ts";
export type { Watch } from "./watch.ts";
export type { GapEvent, LostEvent, NodeEvent, WatchEvent, WatchListener } from "./watch-event.ts";
export { connect, ZooKeeper } from "./zookeeper.ts";
