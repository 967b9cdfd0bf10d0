/** Commands for ACLs and authentication. */

import { aclEntry } from "../results/json.ts";
import { value } from "../results/result.ts";
import { type Command, command } from "./command.ts";
import { accessList, integer, on, one, optional, path, taking, text } from "./parameters.ts";
import { inOrder, walk } from "./walk.ts";

const getAcl = command({
  name: "getAcl",
  topic: "access",
  does: "Shows the ACL of a node.",
  args: { path: one(path) },
  flags: { stat: on("s", "Also show the node's Stat"), recursive: on("R", "Include all descendants") },
  example: "getAcl /app",
  async *run({ path, stat: withStat, recursive }, { zk, signal, progress }) {
    const read = async (path: string) => ({ path, ...(await zk.getACL(path, { signal })) });
    if (recursive) {
      for await (const { path: each, acl } of inOrder(walk(zk, path, { signal, progress }), (node) =>
        read(node.path),
      )) {
        yield { kind: "path", path: each };
        yield { kind: "acl", path: each, acl };
      }
      return;
    }
    const { acl, stat } = await read(path);
    yield { kind: "acl", path, acl, stat: withStat ? stat : undefined };
  },
});

const getAcls = command({
  name: "get_acls",
  topic: "access",
  does: "Shows ACLs, one node per line. A depth includes that many levels of descendants; 0 includes all levels.",
  args: { path: one(path), depth: optional(integer("levels")) },
  flags: { ephemerals: on("e", "Include ephemeral descendants") },
  switches: ["ephemerals"],
  example: "get_acls /app 0",
  async *run({ path, depth = -1, ephemerals }, { zk, signal, progress }) {
    const read = async (node: { path: string }) => ({ each: node.path, ...(await zk.getACL(node.path, { signal })) });
    for await (const { each, acl, stat } of inOrder(
      walk(zk, path, { signal, progress, depth: depth || undefined }),
      read,
    )) {
      if (stat.ephemeralOwner !== 0n && !ephemerals && each !== path) continue;
      const entries = acl.map(aclEntry);
      yield value(
        { path: each, acl: entries },
        `${each}: [${entries.map((entry) => `'${NAMED[entry] ?? entry}'`).join(", ")}]`,
      );
    }
  },
});

const NAMED: Readonly<Record<string, string>> = { "world:anyone:cdrwa": "WORLD_ALL", "world:anyone:r": "WORLD_READ" };

const setAcl = command({
  name: "setAcl",
  aliases: ["set_acls"],
  topic: "access",
  does: "Sets the ACL of a node.",
  args: { path: one(path), acl: one(accessList) },
  flags: {
    stat: on("s", "Show the new Stat"),
    version: taking("v", integer("version"), "Fail unless the ACL has this version"),
    recursive: on("R", "Also set it on all descendants"),
  },
  switches: ["recursive"],
  example: "setAcl -R /app world:anyone:r,auth::cdrwa",
  writes: true,
  async *run({ path, acl, stat: withStat, version = -1, recursive }, { zk, signal, progress }) {
    if (recursive) {
      const set = (node: { path: string }) => zk.setACL(node.path, acl, { version, signal });
      for await (const _ of inOrder(walk(zk, path, { signal, progress }), set));
      return;
    }
    const stat = await zk.setACL(path, acl, { version, signal });
    if (withStat) yield { kind: "stat", path, stat };
  },
});

const addauth = command({
  name: "addauth",
  aliases: ["add_auth"],
  topic: "access",
  does: "Authenticates this session with a credential.",
  args: { scheme: one(text), credential: optional(text) },
  flags: {},
  example: "addauth digest user:password",
  secret: true,
  async run({ scheme, credential = "" }, { zk, signal }) {
    await zk.addAuth(scheme, credential, { signal });
  },
});

const whoami = command({
  name: "whoami",
  topic: "access",
  does: "Lists the authenticated identities of this session.",
  args: {},
  flags: {},
  example: "whoami",
  async *run(_, { zk, signal }) {
    const identities = await zk.whoAmI({ signal });
    const lines = identities.map(({ authScheme, user }) => `${authScheme}: ${user}`);
    yield value(identities, ["Auth scheme: User", ...lines].join("\n"));
  },
});

export const access: readonly Command[] = [getAcl, getAcls, setAcl, addauth, whoami];
