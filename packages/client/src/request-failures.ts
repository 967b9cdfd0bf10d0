/**
 * The errors of requests that were refused. Where a code alone leaves people guessing, they name the node that is missing,
 * or the setting that forbids.
 */
import { errorMessage } from "@vivarium/core/base";
import { ErrorCode } from "@vivarium/core/protocol";
import { BadArgumentsError, requestError } from "./errors.ts";
import type { Request } from "./request.ts";

export interface Refused {
  op: string;
  /** As the caller wrote it. */
  path: string;
  /** "" for none. */
  chroot: string;
}

/** What servers may not know, since when they do, or which of their settings allows it. */
const NEEDS: Readonly<Record<string, string>> = {
  createTTL: "TTL nodes need the server's setting extendedTypesEnabled=true (of Java, zookeeper.extendedTypesEnabled)",
  createContainer: "containers need ZooKeeper 3.5.1",
  addWatch: "persistent watches need ZooKeeper 3.6",
  multiRead: "multiRead needs ZooKeeper 3.6",
  getEphemerals: "getEphemerals needs ZooKeeper 3.6",
  getAllChildrenNumber: "getAllChildrenNumber needs ZooKeeper 3.6",
  whoAmI: "whoAmI needs ZooKeeper 3.7",
  reconfig: "this server cannot change its ensemble's members",
};

const CREATES: readonly string[] = ["create", "createContainer", "createTTL"];

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/")) || "/";

/** The permission that an operation needs in the node's own ACL. */
const PERMISSIONS: Readonly<Record<string, string>> = {
  exists: "READ",
  getData: "READ",
  getChildren: "READ",
  getACL: "READ or ADMIN",
  setData: "WRITE",
  setACL: "ADMIN",
};

function explainForbidden({ op, path }: Refused): string | undefined {
  const parents = CREATES.includes(op) ? "CREATE" : op === "delete" ? "DELETE" : undefined;
  const permission = parents ?? PERMISSIONS[op];
  if (permission === undefined) return undefined;
  const node = parents === undefined ? path : parentOf(path);
  const remedy = "prove by addAuth who may, or change the ACL by setACL";
  return `it needs ${permission} in the ACL of ${node}; ${remedy}. Roles may forbid it too: vivarium acl check USER PATH tells`;
}

/** The error for a request that the server refused with this code. */
export function refusalOf({ operation, callerPath: path, chroot }: Request, code: number): Error {
  const op = operation.name;
  return requestError(code, { op, path, detail: explainRefusal(code, { op, path, chroot }) });
}

export function explainRefusal(code: number, refused: Refused): string | undefined {
  const { op, path, chroot } = refused;
  if (code === ErrorCode.UNIMPLEMENTED) return NEEDS[op];
  if (code === ErrorCode.RECONFIGDISABLED) return "the servers' setting reconfigEnabled is not true";
  if (code === ErrorCode.NOAUTH) return explainForbidden(refused);
  if (code !== ErrorCode.NONODE) return undefined;
  const missing = CREATES.includes(op) ? parentOf(path) : path;
  if (missing === "/" && chroot !== "") {
    return `the chroot ${chroot} does not exist; make it with a client that has none, by ensurePath`;
  }
  if (missing === path) return undefined;
  return `its parent ${missing} does not exist; makeParents: true makes it`;
}

/** Refused here: nothing was sent. */
export function badArguments(request: Request, detail: string): Error {
  const { operation, callerPath } = request;
  return new BadArgumentsError(ErrorCode.BADARGUMENTS, { op: operation.name, path: callerPath, detail });
}

export function tooLarge(request: Request, size: number, limit: number): Error {
  const what = `the request takes ${size} bytes, and the limit maxRequestBytes is ${limit}`;
  return badArguments(request, `${what}; a server closes the connection on more than its jute.maxbuffer`);
}

/** The answer came and is of no use: whether the change was made, nobody told. */
export function garbled(request: Request, cause: unknown): Error {
  return requestError(ErrorCode.MARSHALLINGERROR, {
    op: request.operation.name,
    path: request.callerPath,
    mayHaveHappened: request.operation.writes,
    detail: `the answer cannot be read: ${errorMessage(cause)}`,
    cause,
  });
}
