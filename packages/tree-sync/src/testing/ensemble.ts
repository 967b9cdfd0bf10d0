/** A real server for the copier's tests, and a store that lets a test act at each request. */
import { after, before } from "node:test";
import {
  type ACL,
  BadArgumentsError,
  digestACL,
  NoAuthError,
  NoNodeError,
  RequestError,
  type ZooKeeper,
} from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";
import { type ApplyOptions, applyChanges } from "../apply-changes.ts";
import { checkChanges, planChanges, type Source } from "../changes.ts";
import { absolutePath } from "../entry.ts";
import { collectTree } from "../live-tree.ts";
import { nextSequenceOf } from "../sequences.ts";
import type { StoredNode, TreeStore, Write } from "../tree-store.ts";
import { aclText, sourceOf, type Tree } from "./trees.ts";

/** Runs in place of a request, such as "stat /app" or "commit create /app, set /app/a". `send` sends the request. */
export type Interceptor = <T>(request: string, send: () => Promise<T>) => Promise<T>;

/** Like the console's store, that of "console" does not know its caller and sends one request at a time. */
export type Identity = "console" | "anonymous" | "anna" | "ben" | "super";

/** Returns the ACL entry of a user, without the permissions. */
export const digestOf = (user: Identity): string => `digest:${digestACL(user, "password").id.id}`;

const passThrough: Interceptor = (_, send) => send();

/** Starts a server for the tests of the enclosing suite. */
export function useEnsemble() {
  let server: TestServer;
  let roots = 0;
  const clients = new Map<Identity, ZooKeeper>();
  before(async () => {
    const superDigest = digestOf("super").slice("digest:".length);
    server = await TestServer.start({ settings: { "DigestAuthenticationProvider.superDigest": superDigest } });
    clients.set("anonymous", await server.connect());
    for (const user of ["anna", "ben", "super"] as const)
      clients.set(user, await server.connect({ auth: [{ scheme: "digest", auth: `${user}:password` }] }));
  });
  after(() => server.stop());

  const client = (identity: Identity = "super") =>
    clients.get(identity === "console" ? "anonymous" : identity) as ZooKeeper;

  /** Describes each node as "data ACL counter", by its path relative to `root`. */
  function contentOf(root: string, key = ""): Record<string, string> {
    const node = server.node(`${root}${key}`);
    if (node === undefined) return {};
    const own = { [key || "/"]: `${node.data} ${aclText(node)} ${nextSequenceOf(node.stat)}` };
    return Object.assign(own, ...node.children.map((name) => contentOf(root, `${key}/${name}`)));
  }

  return {
    client,
    contentOf,
    store: (identity: Identity, intercept = passThrough) => storeOf(client(identity), identity, intercept),
    /** Creates a tree, without the copier, under a new top-level node. Returns the path of that node. */
    async seed(tree: Tree = {}): Promise<string> {
      const root = `/root${roots++}`;
      for (const [key, { data, acl }] of sourceOf({ "/": null, ...tree }).entries)
        await client().create(`${root}${key}`, data, acl === undefined ? {} : { acl: [...acl] });
      return root;
    },
  };
}

/** Plans and applies the changes that make `root` match the source, as the commands do. */
export async function sync(
  store: TreeStore,
  source: Source,
  root: string,
  { prune = false, ...options }: ApplyOptions & { prune?: boolean } = {},
): Promise<void> {
  const live = await collectTree(store, root, { ancestors: source.ancestors });
  const changes = planChanges(source, live, { prune });
  checkChanges(changes, live);
  await applyChanges(store, changes, options);
}

function storeOf(zk: ZooKeeper, identity: Identity, intercept: Interceptor): TreeStore {
  async function read(path: string): Promise<StoredNode> {
    const replies = await Promise.all([zk.getData(path), zk.getACL(path), zk.getChildren(path)]);
    const [{ data }, { acl, stat }, { children }] = replies;
    return { data, acl, stat, isEphemeral: stat.ephemeralOwner !== 0n, childNames: children.sort() };
  }
  async function* list(path: string, recursive: boolean, isRoot = true): ReturnType<TreeStore["list"]> {
    const node = await intercept(`read ${path}`, () => read(path)).catch((error) => {
      if (isRoot || !(error instanceof NoAuthError)) throw error;
      return "unreadable" as const;
    });
    yield [path, node];
    if (!recursive || node === "unreadable") return;
    for (const name of node.childNames) yield* list(absolutePath(path, `/${name}`), true, false);
  }
  async function stat(path: string) {
    if ((await zk.exists(path).catch(() => true)) === null) return undefined;
    const reply = await zk.getACL(path);
    return { ...reply.stat, acl: reply.acl };
  }
  async function commit(writes: readonly Write[]): Promise<void> {
    const multi = zk.multi();
    for (const write of writes) {
      if (write.op === "delete") multi.delete(write.path, { version: write.version });
      else if (write.op === "set") multi.setData(write.path, write.data, { version: write.version });
      else multi.create(write.path, write.entry.data, write.entry.acl && { acl: [...write.entry.acl] });
    }
    await multi.commit();
  }
  const caller: ACL["id"] = identity === "anonymous" ? { scheme: "ip", id: "127.0.0.1" } : { scheme: "auth", id: "" };
  return {
    maxInFlight: identity === "console" ? 1 : 4,
    list,
    stat: (path) => intercept(`stat ${path}`, () => stat(path)),
    commit: (writes) =>
      intercept(`commit ${writes.map(({ op, path }) => `${op} ${path}`).join(", ")}`, () => commit(writes)),
    async setAcl(path, acl, version) {
      await intercept(`setAcl ${path}`, () => zk.setACL(path, [...acl], { version }));
    },
    ...(identity === "console" ? {} : { caller: () => intercept("caller", async () => caller) }),
    refusalOf(error) {
      if (error instanceof NoAuthError) return "NOAUTH";
      if (error instanceof NoNodeError) return "NONODE";
      if (error instanceof BadArgumentsError) return "BADARGUMENTS";
      return error instanceof RequestError ? "other" : undefined;
    },
    describe: ({ name, message }) => (name === "UsageError" || name === "Error" ? message : name),
  };
}

/** Runs `action` once, just before the nth request that matches. */
export function beforeRequest(pattern: RegExp, action: () => Promise<unknown>, nth = 1): Interceptor {
  let count = 0;
  return async (request, send) => {
    if (pattern.test(request) && ++count === nth) await action();
    return send();
  };
}

/** Loses the nth request that matches. */
export const loseRequest = (pattern: RegExp, nth = 1): Interceptor =>
  beforeRequest(pattern, () => Promise.reject(new Error("Connection lost.")), nth);

/** Adds each request to `requests`. */
export const record =
  (requests: string[]): Interceptor =>
  (request, send) => {
    requests.push(request);
    return send();
  };
