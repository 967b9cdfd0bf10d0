/** A way of using Vivarium. Each has its own names for options and operations. */
export type UserInterface = "client" | "rest" | "console" | "shell" | "cli";

type Phrases = Readonly<Partial<Record<UserInterface, string>> & { client: string; others: string }>;

/**
 * The parts of the client's error messages that name its options and methods, and their equivalents in the interfaces
 * that are built on the client. `others` applies to every interface without an entry.
 */
export const ADVICE = {
  missingParent: {
    client: "makeParents: true creates it",
    rest: "add the query parameter parents=true to create it",
    others: "create the parent first",
  },
  missingChroot: {
    client: 'create it with zk.ensurePath("/")',
    others: "connect without the chroot and create that node",
  },
  forbidden: {
    client: "authenticate with addAuth, or change the ACL with setACL",
    rest: "send credentials in the Authorization header, or change the ACL with PUT /v1/acl",
    console: "sign in as a user with that permission, or edit the node's permissions",
    shell: "authenticate with addauth, or change the ACL with setAcl",
    others: "pass the credentials of a user with that permission (see --help)",
  },
  requestLimit: { client: "but maxRequestBytes is", others: "but the limit is" },
  responseLimit: { client: "but maxReplyBytes is", others: "but the limit is" },
  connectTimeout: { client: "ms (connectTimeoutMs):", others: "ms:" },
  queueFull: { client: "await earlier calls, or raise maxQueuedRequests", others: "try again later" },
  sessionRenewed: {
    client: "the client is starting a new session (renewSession)",
    others: "a new session is starting",
  },
  sessionEnded: {
    client: "create a new client, or set renewSession: true to start a new session automatically",
    rest: "open a new session with POST /v1/sessions",
    others: "try again with a new session",
  },
} as const satisfies Record<string, Phrases>;

/** Rewrites the advice in an error message that was written for the interface `from`, for users of the interface `to`. */
export function adviceFor(to: UserInterface, message: string, from: UserInterface = "client"): string {
  return Object.values<Phrases>(ADVICE).reduce(
    (text, phrases) => text.replaceAll(phrases[from] ?? phrases.others, phrases[to] ?? phrases.others),
    message,
  );
}
