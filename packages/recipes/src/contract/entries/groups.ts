import assert from "node:assert/strict";
import { Group, type PartitionTask, PersistentNode, SetPartitioner, TtlNode } from "../../index.ts";
import { type AnyEntry, cleanUp, defineEntry, loop } from "../entry.ts";
import { Exclusion, followTree } from "../sweep/requirements.ts";

const persistentNode = defineEntry<PersistentNode>({
  name: "PersistentNode",
  create: (zk, path, options) => new PersistentNode(zk, path, "initial", options),
  methods: {
    start: (node) => (options) => node.start(options),
    "start (contended)": async (node, { create, other }) => {
      await create({}, other).start();
      return (options) => node.start(options);
    },
    set: async (node) => {
      await node.start();
      return (options) => node.set("changed", options);
    },
    "set (not started)": (node) => (options) => node.set("changed", options),
    close: cleanUp(async (node) => {
      await node.start();
      return (options) => node.close(options);
    }),
  },
  async use(node, { wait, nextNumber }) {
    await node.set(String(nextNumber()), wait);
    assert.ok(node.exists);
  },
  busy: {
    set(context) {
      const { self, peer, path, server, wait, plain, write, dataOf } = context;
      const isOwned = (): boolean => server.node(path)?.stat.ephemeralOwner === self.zk.session.id;
      context.always(() => context.require(!self.recipe.exists || isOwned(), "exists is true without a node"));
      context.eventually("the node exists", () => self.recipe.exists);
      self.keepOpen("the node", () => self.recipe.start());
      self.repeat("set", () =>
        write(
          (token) => self.recipe.set(token, wait),
          (token) => dataOf(path) === token,
        ),
      );
      peer.repeat("delete", async () => {
        await peer.sleep(undefined, 1500);
        await plain(peer.zk.delete(path, { ifExists: true }));
      });
    },
  },
  invalidCalls: {
    "data that is an object": (node) => node.set({} as never),
    "options in place of the data": (_, { zk, path }) => new PersistentNode(zk, path, { acl: [] } as never),
    "the root path": (_, { zk }) => new PersistentNode(zk, "/"),
    "an onError that is not a function": (_, { create }) => create({ onError: "log" }),
  },
});

const ttlNode = defineEntry<TtlNode>({
  name: "TtlNode",
  create: (zk, path, options) => new TtlNode(zk, path, "data", { ttlMs: 600_000, ...options }),
  methods: {
    start: (node) => (options) => node.start(options),
    close: cleanUp(async (node) => {
      await node.start();
      return (options) => node.close(options);
    }),
  },
  async use(node, { wait }) {
    await node.start(wait);
  },
  async assertEffect({ other, path }) {
    assert.equal(await other.exists(path), null);
  },
  busy: {
    refresh({ self, peer, path, server, create, eventually, plain, nextToken }) {
      const touchedMs = (): number => Number(server.node(`${path}/touch`)?.stat.mtime ?? 0);
      eventually("the node was just refreshed", () => server.clientOptions.clock.wallMs() - touchedMs() < 500);
      self.keepOpen("the node", () => create({ ttlMs: 3000 }).start());
      peer.repeat("write", () => plain(peer.zk.setData(path, nextToken())));
    },
  },
  invalidCalls: {
    "no options": (_, { zk, path }) => new TtlNode(zk, path, "data", undefined as never),
    "no TTL": (_, { create }) => create({ ttlMs: undefined }),
    "a TTL that is a string": (_, { create }) => create({ ttlMs: "1000" }),
    "a TTL of 0": (_, { create }) => create({ ttlMs: 0 }),
  },
});

const groupEntry = (name: string, format: "curator" | "kazoo"): AnyEntry =>
  defineEntry<Group>({
    name,
    create: (zk, path, options) => new Group(zk, path, { format, ...options }),
    methods: {
      start: (group) => (options) => group.start(options),
      join: (group) => (options) => group.join("member", "", options),
      close: cleanUp(async (group) => {
        await group.start();
        return (options) => group.close(options);
      }),
    },
    async use(group, { wait, own, until }) {
      own(await group.join("member", "", wait));
      await group.start(wait);
      await until(() => group.members.has("member"));
    },
    busy: {
      join(context) {
        const { self, peer, path, server, signal, wait, dataOf } = context;
        const nameOf = (child: string): string => (format === "kazoo" ? dataOf(`${path}/${child}`) : child);
        followTree(context, self.recipe, {
          view: () => new Set(self.recipe.members.keys()),
          tree: () => new Set(server.node(path)?.children.map(nameOf)),
        });
        context.eventually("the member is listed", () => self.recipe.members.has("self"));
        self.keepOpen("the membership", () => self.recipe.join("self"));
        peer.repeat("join", async () => {
          const membership = await peer.recipe.join("peer", "", wait);
          await peer.sleep(signal, 500);
          await membership.close();
        });
      },
    },
    callbacks: {
      onChange: async (group, listener, { own }) => {
        group.onChange(listener);
        await group.start();
        own(await group.join("member"));
      },
    },
    invalidCalls: {
      "an unknown format": (_, { create }) => create({ format: "etcd" }),
      "no name": (group) => group.join(undefined as never),
      "options in place of the data": (group) => group.join("member", { timeoutMs: 100 } as never),
      "data in a kazoo party": (_, { create }) => create({ format: "kazoo" }).join("member", "data"),
    },
  });

const setPartitioner = defineEntry<SetPartitioner>({
  name: "SetPartitioner",
  create: (zk, path, options) => new SetPartitioner(zk, path, ["item"], options),
  methods: { run: loop((partitioner) => (options) => partitioner.run(() => undefined, options)) },
  async use(partitioner, { wait }) {
    const controller = new AbortController();
    await partitioner.run(() => controller.abort(), { ...wait, signal: controller.signal });
    assert.equal(partitioner.held.size, 0);
  },
  busy: {
    run(context) {
      const { workers, path, signal } = context;
      const exclusions = new Map(["a", "b"].map((item) => [item, new Exclusion(context)]));
      for (const worker of workers) {
        const partitioner = new SetPartitioner(worker.zk, path, [...exclusions.keys()], { name: worker.name });
        const worked = worker.progress("the task");
        const task: PartitionTask = async (item, lock, stop) => {
          while (!stop.aborted) {
            await exclusions.get(item)?.work(worker, lock, { stop });
            worked();
          }
        };
        context.eventually(`${worker.name} holds one item`, () => partitioner.held.size === 1);
        worker.keepRunning("run", () => partitioner.run(task, { signal }));
      }
    },
  },
  callbacks: { work: (partitioner, work, { wait }) => partitioner.run(work, wait) },
  invalidCalls: {
    "items that are a string": (_, { zk, path }) => new SetPartitioner(zk, path, "abc"),
    "items that are numbers": (_, { zk, path }) => new SetPartitioner(zk, path, [1] as never),
    "a name with a slash": (_, { create }) => create({ name: "a/b" }),
  },
});

export const GROUPS: readonly AnyEntry[] = [
  persistentNode,
  ttlNode,
  groupEntry("Group", "curator"),
  groupEntry("Group (kazoo)", "kazoo"),
  setPartitioner,
];
