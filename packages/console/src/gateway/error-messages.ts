/** Turns the gateway's error responses, which are written for programmers, into messages for the console's users. */

import { adviceFor } from "@vivarium/core/base";
import { type ErrorName, parentOf } from "@vivarium/core/protocol";

/** The fields of an error response that the message depends on. */
export interface Problem {
  readonly detail?: string;
  readonly code?: string;
  readonly path?: string;
}

interface Failure {
  /** The path of the znode, or "this node" if the error names none. */
  readonly node: string;
  /** The client's name for the operation, such as "create" or "reconfig". Empty if unknown. */
  readonly operation: string;
  /** The client's explanation as a sentence, if it gave one. */
  readonly reason: string | undefined;
}

/** The client adds two labels of its own to ZooKeeper's codes. */
type Code = Exclude<ErrorName, "OK"> | "ABORTED" | "CLOSED";

const isCreate = (operation: string): boolean => operation.startsWith("create");
const parentName = (node: string): string => (node.startsWith("/") ? parentOf(node) : "its parent");

const serverFailure = ({ node }: Failure): string =>
  `The server failed to process the request for ${node}. Try again, and check the server's log if it fails again.`;
const timeout = ({ node }: Failure): string =>
  `The server did not respond in time to the request for ${node}. Check the Ensemble page, then try again.`;
const lostSession = (): string => "The gateway's session with the servers has ended. Try again to start a new one.";

/** What happened and what to do, for every error code. */
const MESSAGES: Readonly<Record<Code, (failure: Failure) => string>> = {
  NONODE: ({ node, operation, reason }) => {
    if (reason?.startsWith("The chroot") === true) return reason;
    return isCreate(operation)
      ? `Cannot create ${node}, because ${parentName(node)} does not exist. Create the parent first.`
      : `Cannot find ${node}. Another client may have deleted it. Check the path.`;
  },
  NODEEXISTS: ({ node }) => `Cannot create ${node}, because it already exists. Choose another name, or edit that node.`,
  NOTEMPTY: ({ node }) =>
    `Cannot delete ${node}, because it has children. Stop the clients that create them, then delete it again.`,
  NOCHILDRENFOREPHEMERALS: ({ node }) =>
    `Cannot create ${node}, because ${parentName(node)} is ephemeral and cannot have children. Choose another parent.`,
  BADVERSION: ({ node, operation }) =>
    operation === "reconfig"
      ? "The ensemble's configuration has changed since you opened this dialog. Close it, check the servers, and try again."
      : `Another client has changed ${node} since it was read. Review its current state, then try again.`,
  NOAUTH: ({ node, operation, reason }) =>
    operation === "reconfig"
      ? "You may not reconfigure the ensemble. Sign in as the superuser, or as a user who may write /zookeeper/config."
      : `Permission denied for ${node}. ${reason ?? "Sign in as a user with access, or edit the node's permissions."}`,
  INVALIDACL: ({ node }) =>
    `The server rejected the permissions for ${node}. Give at least one entry, check each scheme and ID, and sign in before you use the scheme "auth".`,
  AUTHFAILED: () => "The server rejected the credentials. Check them, and sign in again.",
  SESSIONCLOSEDREQUIRESASLAUTH: () => "The servers accept only authenticated clients. Sign in first.",
  BADARGUMENTS: ({ node, operation, reason }) =>
    operation === "reconfig"
      ? (reason ?? "Check the server's ID and specification, and that enough voters remain.")
      : `The request for ${node} is invalid. ${reason ?? "Check the path and the values. The nodes in /zookeeper are reserved."}`,
  UNIMPLEMENTED: ({ node, operation, reason }) =>
    isCreate(operation)
      ? `Cannot create ${node}, because the servers do not allow nodes with a time to live. Set extendedTypesEnabled=true on every server (zookeeper.extendedTypesEnabled in Apache ZooKeeper), or choose another type.`
      : `The servers do not support this operation on ${node}. ${reason ?? "Check their version and settings."}`,
  QUOTAEXCEEDED: ({ node }) =>
    `The change to ${node} would exceed a quota, a tenant's limit or the server's memory limit. Delete nodes or data, or raise the limit.`,
  THROTTLEDOP: ({ node }) =>
    `The server throttled the request for ${node}, because it is overloaded or a rate limit was reached. Wait a moment, then try again.`,
  NOTREADONLY: () =>
    "The server has no quorum and is read-only. Check the Ensemble page, and try again when there is a leader.",
  NEWCONFIGNOQUORUM: () =>
    "Too few of the servers that this change needs are connected and in sync with the leader. Start them or let them catch up, then try again.",
  RECONFIGINPROGRESS: () =>
    "Another change of the ensemble is in progress. Wait until it has finished, then try again.",
  RECONFIGDISABLED: () =>
    "The ensemble cannot be reconfigured. Set reconfigEnabled=true on every server, and let the servers write to the directory of their zoo.cfg.",
  CONNECTIONLOSS: () => "The gateway has lost its connection to the servers. Check the Ensemble page, then try again.",
  OPERATIONTIMEOUT: timeout,
  REQUESTTIMEOUT: timeout,
  ABORTED: timeout,
  SESSIONEXPIRED: lostSession,
  UNKNOWNSESSION: lostSession,
  CLOSED: lostSession,
  SESSIONMOVED: () => "The gateway's session has moved to another server. Try again.",
  EPHEMERALONLOCALSESSION: ({ node }) =>
    `Cannot create the ephemeral node ${node} in a local session. Set localSessionsUpgradingEnabled=true on the servers.`,
  NOWATCHER: ({ node }) => `The watch on ${node} no longer exists. Reload the page.`,
  MARSHALLINGERROR: ({ node, reason }) =>
    `The request for ${node} or its response is too large or malformed. ${reason ?? "Check the server's log."}`,
  RUNTIMEINCONSISTENCY: ({ node }) =>
    `The change to ${node} was skipped, because another change in the same transaction failed. Try again.`,
  DATAINCONSISTENCY: ({ node }) =>
    `The server found inconsistent data at ${node}. Check the servers with vivarium doctor.`,
  SYSTEMERROR: serverFailure,
  APIERROR: serverFailure,
  INVALIDCALLBACK: serverFailure,
};

/** The gateway's refusal to forward an admin command without usable credentials, and the console's wording of it. */
const NEEDS_CREDENTIALS = "This operation needs credentials: ";
const NEEDS_SUPERUSER = "Sign in as the superuser, with ";

const isCode = (text: string): text is Code => Object.hasOwn(MESSAGES, text);

/**
 * The start of an error message of the client, such as "NONODE in getData" or "error -999 in create". The gateway passes such
 * a message on, alone or at the end of a sentence of its own.
 */
const CLIENT_ERROR = /(?<=^|[:.] )([A-Z]{6,28}|error -?\d{1,10}) (?:in (\w+)|for(?= \/))/;
const PATH = /^ (\/.*?)(?:: |\.?$)/;
const UNCERTAIN = " (the change may still have been applied)";

/** Rewrites the client's error message in `text`, if there is one. */
function explainText(text: string, knownPath?: string): string {
  const match = CLIENT_ERROR.exec(text);
  const [start = "", code = "", operation = ""] = match ?? [];
  if (match === null || !(isCode(code) || code.startsWith("error"))) return text;
  const rest = text.slice(match.index + start.length).replace(UNCERTAIN, "");
  // A path may contain ": " itself.
  const path = knownPath !== undefined && rest.startsWith(` ${knownPath}`) ? knownPath : PATH.exec(rest)?.[1];
  const reason = rest
    .slice(path === undefined ? 0 : path.length + 1)
    .replace(/^: operation \d+ of a multi/, "")
    .replace(/^: |^\.$/, "");
  const message = (isCode(code) ? MESSAGES[code] : serverFailure)({
    node: path ?? "this node",
    operation,
    reason: reason === "" ? undefined : sentenceOf(reason),
  });
  const warning = text.includes(UNCERTAIN) ? " The change may still have been applied, so check that first." : "";
  return text.slice(0, match.index).replace(/: $/, ". ") + message + warning;
}

function sentenceOf(clause: string): string {
  // The name of a setting or an operation keeps its case.
  const text = clause.replace(/^[a-z]+(?= )/, (word) => word.charAt(0).toUpperCase() + word.slice(1));
  return text.endsWith(".") ? text : `${text}.`;
}

/** Returns the message for an error response with this HTTP status. */
export function messageOf({ detail, code = "", path }: Problem, status: number): string {
  // The gateway's own text for a failed precondition is about ETags, which users do not see.
  const isPrecondition = code === "BADVERSION" && detail?.startsWith(code) !== true;
  if (isCode(code) && (detail === undefined || isPrecondition))
    return MESSAGES[code]({ node: path ?? "this node", operation: "", reason: undefined });
  if (detail === undefined)
    return `The gateway, or a proxy in front of it, responded with status ${status}. Try again, and check their logs if it fails again.`;
  return explainText(adviceFor("console", detail.replace(NEEDS_CREDENTIALS, NEEDS_SUPERUSER), "rest"), path);
}

/** Rewrites the client's error messages in the `problems` of a successful response. */
export function withExplainedProblems<Body extends object>(body: Body): Body {
  if (!("problems" in body) || !Array.isArray(body.problems)) return body;
  return { ...body, problems: body.problems.map((text: string) => explainText(adviceFor("console", text))) };
}
