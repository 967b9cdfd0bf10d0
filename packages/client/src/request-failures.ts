import { ADVICE, errorMessage } from "@vivarium/core/base";
import { CONFIG_PATH, ErrorCode, isQuotaNode, parentOf } from "@vivarium/core/protocol";
import { BadArgumentsError, ConnectionLossError, requestError } from "./errors.ts";
import type { ErrorSource, Request } from "./request.ts";

/** The context used to explain an error response, for example by naming the missing node or the required setting. */
export interface FailedRequest {
  op: string;
  /** The path that the caller passed. */
  path: string;
  /** The chroot, or "" for none. */
  chroot: string;
  isInMulti?: boolean;
}

/** The server version or setting that each optional operation requires. */
const REQUIREMENTS: Readonly<Record<string, string>> = {
  createTTL:
    "TTL nodes need the server setting extendedTypesEnabled=true (zookeeper.extendedTypesEnabled in Apache ZooKeeper)",
  createContainer: "containers need ZooKeeper 3.5.1",
  addWatch: "persistent watches need ZooKeeper 3.6",
  multiRead: "multiRead needs ZooKeeper 3.6",
  getEphemerals: "getEphemerals needs ZooKeeper 3.6",
  getAllChildrenNumber: "getAllChildrenNumber needs ZooKeeper 3.6",
  whoAmI: "whoAmI needs ZooKeeper 3.7",
  reconfig: "this server does not support reconfiguration",
};

const CREATES: readonly string[] = ["create", "createContainer", "createTTL", "createIfAbsent"];

/** The permission that an operation needs in the node's own ACL. */
const PERMISSIONS: Readonly<Record<string, string>> = {
  exists: "READ",
  checkAbsent: "READ",
  getData: "READ",
  getChildren: "READ",
  listChildren: "READ",
  findChildren: "READ",
  getLifetime: "READ",
  getACL: "READ or ADMIN",
  setData: "WRITE",
  setACL: "ADMIN",
  reconfig: "WRITE",
};

function explainForbidden({ op, path }: FailedRequest): string | undefined {
  if (op === "deleteSubtree") {
    return `it needs DELETE in the ACLs of ${parentOf(path)} and of every node that it deletes; ${ADVICE.forbidden.client}`;
  }
  if (op === "getChildrenWithData") {
    return `it needs READ in the ACLs of ${path} and of every child; ${ADVICE.forbidden.client}`;
  }
  const parentPermission = CREATES.includes(op) ? "CREATE" : op === "delete" ? "DELETE" : undefined;
  const permission = parentPermission ?? PERMISSIONS[op];
  if (permission === undefined) return undefined;
  const target = op === "reconfig" ? CONFIG_PATH : path;
  const node = parentPermission === undefined ? target : parentOf(path);
  return `it needs ${permission} in the ACL of ${node}; ${ADVICE.forbidden.client}. A role or a tenant may also deny access: run vivarium acl check USER PATH`;
}

/** Creates the error for a request that the server rejected with `code`. */
export function errorForResponse({ operation, callerPath: path, chroot }: Request, code: number): Error {
  const op = operation.name;
  return requestError(code, { op, path, detail: explainErrorCode(code, { op, path, chroot }) });
}

/** Creates the error for a linearizable read whose sync or quorum check the server rejected with `code`. */
export function syncRefused({ operation, callerPath: path }: Request, code: number): Error {
  const detail =
    code === ErrorCode.NOTREADONLY
      ? "a read-only server has no quorum, so it cannot serve a linearizable read; retry later, or accept stale data"
      : "the server rejected the sync or the write that a linearizable read needs";
  return requestError(code, { op: operation.name, path, detail });
}

export function explainErrorCode(code: number, failedRequest: FailedRequest): string | undefined {
  const { op, path, chroot } = failedRequest;
  if (code === ErrorCode.UNIMPLEMENTED) return REQUIREMENTS[op];
  if (code === ErrorCode.RECONFIGDISABLED)
    return "reconfigEnabled is not true on the servers, or the leader cannot replace its zoo.cfg";
  if (code === ErrorCode.BADVERSION && op === "listChildren") {
    return "the cursor is newer than this server's data; after a restore or on another cluster, start a new listing";
  }
  if (code === ErrorCode.NOAUTH) return explainForbidden(failedRequest);
  if (code === ErrorCode.NOTEMPTY && op === "deleteSubtree") {
    return "the subtree is too large for one transaction; raise the server setting recursiveDeleteMaxNodes, or call deleteSubtree without atomic";
  }
  if (code === ErrorCode.BADARGUMENTS && op === "deleteSubtree") {
    return "the server does not delete / or anything in /zookeeper recursively; delete those nodes one by one";
  }
  if (code === ErrorCode.BADARGUMENTS && op === "multiRead") {
    return "it exceeds the server setting multiRead.maxOps or multiRead.maxResponseBytes, or the server's memory; read less at once";
  }
  if (code === ErrorCode.BADARGUMENTS && (op === "setData" || CREATES.includes(op)) && isQuotaNode(chroot + path)) {
    return 'a quota node needs data such as "count=10,bytes=-1", and / cannot have a quota; use the shell command setquota';
  }
  if (code === ErrorCode.MARSHALLINGERROR && op === "getChildrenWithData") {
    return "the list exceeds the server setting listMaxNodes, multiRead.maxResponseBytes or getChildrenMaxBytes; raise it, or call getChildrenWithData without atomic";
  }
  if (code !== ErrorCode.NONODE) return undefined;
  const missingPath = CREATES.includes(op) ? parentOf(path) : path;
  if (missingPath === "/" && chroot !== "") {
    return `the chroot ${chroot} does not exist; check the connect string, or ${ADVICE.missingChroot.client}`;
  }
  if (missingPath === path) return undefined;
  const adviceAlone = op === "createIfAbsent" ? "create it with ensurePath" : ADVICE.missingParent.client;
  const advice = failedRequest.isInMulti === true ? "create it in an earlier operation" : adviceAlone;
  return `its parent ${missingPath} does not exist; ${advice}`;
}

/** Creates the error for a request that the client rejected without sending it. */
export function badArguments(request: Request, detail: string): Error {
  const { operation, callerPath } = request;
  return new BadArgumentsError(ErrorCode.BADARGUMENTS, { op: operation.name, path: callerPath, detail });
}

export function tooLarge(request: Request, size: number, limit: number): Error {
  const sizeProblem = `the request is ${size} bytes, ${ADVICE.requestLimit.client} ${limit}`;
  return badArguments(
    request,
    `${sizeProblem}; the server closes the connection if a request exceeds its jute.maxbuffer`,
  );
}

/** Creates the error for a response that cannot be decoded. The outcome of a write is then unknown. */
export function malformedResponse(request: Request, cause: unknown): Error {
  return requestError(ErrorCode.MARSHALLINGERROR, {
    op: request.operation.name,
    path: request.callerPath,
    mayHaveHappened: request.operation.writes,
    detail: `cannot decode the response: ${errorMessage(cause)}`,
    cause,
  });
}

/** The end of a connection. */
export interface ConnectionLoss {
  /** The server's "host:port". */
  readonly server: string;
  readonly cause: Error;
}

/** Creates the error for a queued write that is not sent because the earlier write `lost` has failed. */
export function earlierWriteLost(request: Request, lost: Request, { server, cause }: ConnectionLoss): ErrorSource {
  // The path of the earlier write is omitted, because it may belong to another user of a shared client.
  const detail = `not sent, because an earlier ${lost.operation.name} failed when the connection to ${server} was lost: ${cause.message}`;
  return () =>
    new ConnectionLossError(ErrorCode.CONNECTIONLOSS, {
      op: request.operation.name,
      path: request.callerPath,
      detail,
      cause,
    });
}

/** Creates the error for a request that was in flight when its connection was lost. */
export function connectionLost(
  request: Request,
  { server, cause }: ConnectionLoss,
  { mayHaveHappened = false, remark }: { mayHaveHappened?: boolean; remark?: string | undefined } = {},
): ErrorSource {
  const problem = `the connection to ${server} was lost before the response arrived: ${cause.message}`;
  return () =>
    new ConnectionLossError(ErrorCode.CONNECTIONLOSS, {
      op: request.operation.name,
      path: request.callerPath,
      mayHaveHappened,
      detail: remark === undefined ? problem : `${problem}; ${remark}`,
      cause,
    });
}
