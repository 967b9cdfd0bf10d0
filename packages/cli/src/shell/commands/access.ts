import { type ACL, BadVersionError, NoAuthError } from "@vivarium/client";
import { preserveRoot } from "@vivarium/tree-sync";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { failureText } from "../results/failure-text.ts";
import { aclEntry } from "../results/json.ts";
import { notice, type Result, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import {
  accessList,
  booleanFlag,
  integer,
  nodeVersion,
  optional,
  path,
  required,
  text,
  valueFlag,
} from "./parameters.ts";
import { mapExisting, walk } from "./walk.ts";

const getAcl = command({
  name: "getAcl",
  topic: "access",
  description: "Shows the ACL of a node.",
  args: { path: required(path) },
  flags: {
    stat: booleanFlag("s", "Also show the node's Stat"),
    recursive: booleanFlag("R", "Include all descendants"),
  },
  example: "getAcl /app",
  async *run({ path, stat: withStat, recursive }, { zk, signal, progress }) {
    const read = async (path: string) => ({ path, ...(await zk.getACL(path, { signal })) });
    if (recursive) {
      for await (const { path: nodePath, acl } of mapExisting(walk(zk, path, { signal, progress }), (node) =>
        read(node.path),
      )) {
        yield { kind: "path", path: nodePath };
        yield { kind: "acl", path: nodePath, acl };
      }
      return;
    }
    const { acl, stat } = await read(path);
    yield { kind: "acl", path, acl, stat: withStat ? stat : undefined };
  },
});

const getAcls = command({
  name: "getAcls",
  aliases: ["get_acls"],
  topic: "access",
  description:
    "Shows ACLs, one node per line. A depth includes that many levels of descendants; 0 includes all levels.",
  args: { path: required(path), depth: optional(integer("levels")) },
  flags: { ephemerals: booleanFlag("e", "Include ephemeral descendants") },
  switches: ["ephemerals"],
  example: "getAcls /app 0",
  async *run({ path, depth = -1, ephemerals }, { zk, signal, progress }) {
    const read = async (node: { path: string }) => ({
      nodePath: node.path,
      ...(await zk.getACL(node.path, { signal })),
    });
    for await (const { nodePath, acl, stat } of mapExisting(
      walk(zk, path, { signal, progress, depth: depth || undefined }),
      read,
    )) {
      if (stat.ephemeralOwner !== 0n && !ephemerals && nodePath !== path) continue;
      const entries = acl.map(aclEntry);
      yield value(
        { path: nodePath, acl: entries },
        `${nodePath}: [${entries.map((entry) => `'${ACL_NAMES[entry] ?? entry}'`).join(", ")}]`,
      );
    }
  },
});

const ACL_NAMES: Readonly<Record<string, string>> = {
  "world:anyone:cdrwa": "WORLD_ALL",
  "world:anyone:r": "WORLD_READ",
};

const setAcl = command({
  name: "setAcl",
  aliases: ["set_acls"],
  topic: "access",
  description: "Sets the ACL of a node.",
  args: { path: required(path), acl: required(accessList) },
  flags: {
    stat: booleanFlag("s", "Show the new Stat"),
    version: valueFlag("v", nodeVersion, "Fail unless the ACL has this version"),
    recursive: booleanFlag("R", "Also set it on all descendants"),
    noPreserveRoot: booleanFlag("", "Allow -R if the target is /"),
  },
  switches: ["recursive"],
  example: "setAcl -R /app world:anyone:r,auth::cdrwa",
  writes: true,
  async *run({ path, acl, stat: withStat, version = -1, recursive, noPreserveRoot }, shell) {
    const { zk, signal } = shell;
    if (recursive) {
      preserveRoot(path, { noPreserveRoot }, "acl");
      yield* setAclOfSubtree(shell, path, acl, version);
      if (withStat) yield { kind: "stat", path, stat: (await zk.getACL(path, { signal })).stat };
      return;
    }
    const stat = await zk.setACL(path, acl, { version, signal });
    if (withStat) yield { kind: "stat", path, stat };
  },
});

/** Like zkCli, changes each node before it lists the children, and continues after a node that refuses the change. */
async function* setAclOfSubtree(shell: Shell, root: string, acl: ACL[], version: number): AsyncGenerator<Result> {
  const { zk, signal } = shell;
  const set = async (path: string): Promise<Result[]> => {
    try {
      await zk.setACL(path, acl, { version, signal });
      return [];
    } catch (error) {
      if (!(error instanceof NoAuthError || error instanceof BadVersionError)) throw error;
      shell.exitCode = 1;
      return [notice(failureText(error))];
    }
  };
  // Fail before the first change if the root cannot be read.
  await zk.getData(root, { signal });
  yield* await set(root);
  // A throttled change is repeated later, so the listing of its node has to wait for it.
  const pending = new Map<string, Promise<Result[]>>();
  const setDescendant = async ({ path }: { path: string }) => {
    if (path === root) return [];
    const failures = set(path).finally(() => pending.delete(path));
    pending.set(path, failures);
    return failures;
  };
  const nodes = walk(zk, root, { signal, progress: shell.progress, listsAfter: (path) => pending.get(path) });
  try {
    for await (const failures of mapExisting(nodes, setDescendant)) yield* failures;
  } finally {
    // Otherwise throttled changes would take effect after the failure was reported.
    await Promise.allSettled(pending.values());
  }
}

const addauth = command({
  name: "addauth",
  aliases: ["add_auth"],
  topic: "access",
  description: "Authenticates this session with a credential.",
  args: { scheme: required(text), credential: optional(text) },
  flags: {},
  example: "addauth digest user:password",
  secret: true,
  async run({ scheme, credential }, { zk, signal }) {
    // zkCli sends null, which a server rejects for this scheme. It would accept an empty credential.
    if (scheme === "digest" && credential === undefined)
      throw new ShellUsageError("addauth: the credential is missing. Use addauth digest USER:PASSWORD");
    await zk.addAuth(scheme, credential ?? "", { signal });
  },
});

const whoami = command({
  name: "whoami",
  topic: "access",
  description: "Lists the authenticated identities of this session.",
  args: {},
  flags: {},
  example: "whoami",
  async *run(_, { zk, signal }) {
    const identities = await zk.whoAmI({ signal });
    const lines = identities.map(({ authScheme, user }) => `${authScheme}: ${user}`);
    yield value(identities, ["Auth scheme: User", ...lines].join("\n"));
  },
});

/** Commands for ACLs and authentication. */
export const access: readonly Command[] = [getAcl, getAcls, setAcl, addauth, whoami];
