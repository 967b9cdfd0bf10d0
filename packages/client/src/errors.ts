/**
 * What a call may be refused with: one class per error code of the protocol, so that `instanceof` tells them apart, and
 * a few that only a client can know. Every error carries the operation, its path and whether the change it asked for
 * may have been made all the same: that is what decides if a retry is safe.
 */
import { ErrorCode, errorName, ZooKeeperError } from "@vivarium/core/protocol";

/** What an error knows beside its code. */
export interface ErrorContext {
  /** The operation, in ZooKeeper's words: "create", "getData". */
  op: string;
  path?: string | undefined;
  /** True when the request was sent and no answer came, so that a write may have been applied. Default false. */
  mayHaveHappened?: boolean;
  /** What is wrong and what to do, for people. */
  detail?: string | undefined;
  cause?: unknown;
}

/** Base of everything a call rejects with. `code` is the protocol's number. */
export class RequestError extends ZooKeeperError {
  override readonly name: string;
  readonly op: string;
  /** True: the write may have been applied although no answer came. False for reads, and for refusals unless a safe write was repeated. */
  readonly mayHaveHappened: boolean;
  /** In a failed multi, the position of the operation at fault; otherwise undefined. */
  declare readonly index?: number;

  constructor(code: number, context: ErrorContext & { index?: number }) {
    super(code, context.path);
    this.name = new.target.name;
    this.op = context.op;
    this.mayHaveHappened = context.mayHaveHappened ?? false;
    if (context.index !== undefined) this.index = context.index;
    this.message = messageOf(code, context);
    if (context.cause !== undefined) this.cause = context.cause;
    // Again, because the first line of a stack is written when it is captured.
    Error.captureStackTrace(this, new.target);
  }
}

const DOUBT = " (the change may have been made all the same)";

/** The error of a later attempt, which knows nothing of an earlier one that got no answer. */
export function inDoubt(error: RequestError): RequestError {
  return error.mayHaveHappened
    ? error
    : Object.assign(error, { mayHaveHappened: true, message: error.message + DOUBT });
}

function messageOf(code: number, context: ErrorContext): string {
  const where = context.path === undefined ? context.op : `${context.op} ${context.path}`;
  const detail = context.detail === undefined ? "" : `: ${context.detail}`;
  const doubt = context.mayHaveHappened === true ? DOUBT : "";
  return `${errorName(code)} in ${where}${detail}${doubt}`;
}

/** SYSTEMERROR: the server failed at something that is not the caller's fault; its log says more. */
export class SystemError extends RequestError {}
/** RUNTIMEINCONSISTENCY: in a multi, an operation behind the one at fault. */
export class RuntimeInconsistencyError extends RequestError {}
/** DATAINCONSISTENCY: the server found its own data to be wrong. */
export class DataInconsistencyError extends RequestError {}
/** The connection broke before the answer came. */
export class ConnectionLossError extends RequestError {}
/** MARSHALLINGERROR: the request, or its answer, could not be read. */
export class MarshallingError extends RequestError {}
/** UNIMPLEMENTED: this server does not know the operation, or a setting forbids it; the message says which. */
export class UnimplementedError extends RequestError {}
/** OPERATIONTIMEOUT: the server gave up waiting. */
export class OperationTimeoutError extends RequestError {}
/** BADARGUMENTS: a path, an option or data is wrong. Most are refused by the client, and nothing was sent. */
export class BadArgumentsError extends RequestError {}
/** UNKNOWNSESSION: the server does not know the session. */
export class UnknownSessionError extends RequestError {}
/** NEWCONFIGNOQUORUM: too few of the new members are connected and in step. */
export class NewConfigNoQuorumError extends RequestError {}
/** RECONFIGINPROGRESS: another change of the membership is under way. */
export class ReconfigInProgressError extends RequestError {}
/** APIERROR: the server cannot do this in this way. */
export class ApiError extends RequestError {}
/** NONODE: the node does not exist, or for a create its parent; the message says which. */
export class NoNodeError extends RequestError {}
/** NOAUTH: the node's ACL does not allow it to any identity that this client has proven. */
export class NoAuthError extends RequestError {}
/** BADVERSION: somebody else has changed the node since its version was read. Read again, then decide. */
export class BadVersionError extends RequestError {}
/** NOCHILDRENFOREPHEMERALS: the parent is ephemeral, and those have no children. */
export class NoChildrenForEphemeralsError extends RequestError {}
/** NODEEXISTS: there is such a node already. */
export class NodeExistsError extends RequestError {}
/** NOTEMPTY: the node has children; `deleteSubtree` deletes them too. */
export class NotEmptyError extends RequestError {}
/** The session is over: its ephemeral nodes and watches are gone. */
export class SessionExpiredError extends RequestError {}
/** INVALIDCALLBACK: of the protocol; no server sends it. */
export class InvalidCallbackError extends RequestError {}
/** INVALIDACL: the list is empty, or has an identity that its scheme does not understand or that was not proven. */
export class InvalidAclError extends RequestError {}
/** AUTHFAILED: a server refused an identity. The client is finished. */
export class AuthFailedError extends RequestError {}
/** SESSIONMOVED: the session is in use at another server by now. */
export class SessionMovedError extends RequestError {}
/** A write was sent to a server that is cut off from its quorum and only serves reads. */
export class NotReadOnlyError extends RequestError {}
/** EPHEMERALONLOCALSESSION: a local session cannot have ephemeral nodes. */
export class EphemeralOnLocalSessionError extends RequestError {}
/** NOWATCHER: there is no such watch to remove. */
export class NoWatcherError extends RequestError {}
/** No answer before the call's deadline. */
export class RequestTimeoutError extends RequestError {}
/** RECONFIGDISABLED: the servers do not have reconfigEnabled=true. */
export class ReconfigDisabledError extends RequestError {}
/** SESSIONCLOSEDREQUIRESASLAUTH: the server only serves clients that have authenticated. */
export class SessionClosedRequireSaslAuthError extends RequestError {}
/** QUOTAEXCEEDED: a quota above the node is used up. */
export class QuotaExceededError extends RequestError {}
/** THROTTLEDOP: the server has too much to do; try again later. */
export class ThrottledOpError extends RequestError {}

/** The caller's AbortSignal fired; `cause` is its reason. */
export class AbortError extends OperationTimeoutError {}
/** The client was closed, by itself or with all its views. */
export class ClosedError extends SessionExpiredError {}
/** `maxQueuedRequests` calls are waiting already. */
export class QueueFullError extends ThrottledOpError {}
/** The answer is larger than `maxReplyBytes`. */
export class ReplyTooLargeError extends MarshallingError {}

type RequestErrorClass = new (code: number, context: ErrorContext & { index?: number }) => RequestError;

const classes = new Map<number, RequestErrorClass>([
  [ErrorCode.SYSTEMERROR, SystemError],
  [ErrorCode.RUNTIMEINCONSISTENCY, RuntimeInconsistencyError],
  [ErrorCode.DATAINCONSISTENCY, DataInconsistencyError],
  [ErrorCode.CONNECTIONLOSS, ConnectionLossError],
  [ErrorCode.MARSHALLINGERROR, MarshallingError],
  [ErrorCode.UNIMPLEMENTED, UnimplementedError],
  [ErrorCode.OPERATIONTIMEOUT, OperationTimeoutError],
  [ErrorCode.BADARGUMENTS, BadArgumentsError],
  [ErrorCode.UNKNOWNSESSION, UnknownSessionError],
  [ErrorCode.NEWCONFIGNOQUORUM, NewConfigNoQuorumError],
  [ErrorCode.RECONFIGINPROGRESS, ReconfigInProgressError],
  [ErrorCode.APIERROR, ApiError],
  [ErrorCode.NONODE, NoNodeError],
  [ErrorCode.NOAUTH, NoAuthError],
  [ErrorCode.BADVERSION, BadVersionError],
  [ErrorCode.NOCHILDRENFOREPHEMERALS, NoChildrenForEphemeralsError],
  [ErrorCode.NODEEXISTS, NodeExistsError],
  [ErrorCode.NOTEMPTY, NotEmptyError],
  [ErrorCode.SESSIONEXPIRED, SessionExpiredError],
  [ErrorCode.INVALIDCALLBACK, InvalidCallbackError],
  [ErrorCode.INVALIDACL, InvalidAclError],
  [ErrorCode.AUTHFAILED, AuthFailedError],
  [ErrorCode.SESSIONMOVED, SessionMovedError],
  [ErrorCode.NOTREADONLY, NotReadOnlyError],
  [ErrorCode.EPHEMERALONLOCALSESSION, EphemeralOnLocalSessionError],
  [ErrorCode.NOWATCHER, NoWatcherError],
  [ErrorCode.REQUESTTIMEOUT, RequestTimeoutError],
  [ErrorCode.RECONFIGDISABLED, ReconfigDisabledError],
  [ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH, SessionClosedRequireSaslAuthError],
  [ErrorCode.QUOTAEXCEEDED, QuotaExceededError],
  [ErrorCode.THROTTLEDOP, ThrottledOpError],
]);

/** The error for a code that a server sent, or a plain RequestError for one that ZooKeeper does not have. */
export function requestError(code: number, context: ErrorContext & { index?: number }): RequestError {
  const Class = classes.get(code) ?? RequestError;
  return new Class(code, context);
}

/** The connect string, an option or an argument is wrong; nothing was sent. */
export class ClientOptionError extends TypeError {
  override readonly name = "ClientOptionError";
}
