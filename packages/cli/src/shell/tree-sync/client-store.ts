import { isIPv4 } from "node:net";
import {
  BadArgumentsError,
  CreateMode,
  type MultiCreateOptions,
  NoAuthError,
  NoNodeError,
  RequestError,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import { batchSize, getLifetime, parseConnectString } from "@vivarium/client/internal";
import {
  DEFAULT_MAX_SEQUENCE_STEPS,
  type Entry,
  lifetimeFrom,
  type StoredNode,
  type TreeStore,
  type Write,
} from "@vivarium/tree-sync";
import { integer, valueFlag } from "../commands/parameters.ts";
import { mapPipelined, type TaskContext, walk } from "../commands/walk.ts";
import { pacedClient } from "../paced-client.ts";
import { failureText } from "../results/failure-text.ts";

export const maxSequenceSteps = valueFlag(
  "",
  integer("steps", 0),
  `On Apache ZooKeeper, the maximum number of temporary nodes to create to advance one sequence counter (default ${DEFAULT_MAX_SEQUENCE_STEPS})`,
);

export interface Ensemble {
  readonly zk: ZooKeeper;
  readonly hosts: string;
}

/** Gives the subtree copier access to an ensemble through a client. */
export function clientStore({ zk: client, hosts }: Ensemble, { signal, progress }: TaskContext): TreeStore {
  const zk = pacedClient(client, progress);
  return {
    maxInFlight: 256,
    hasChroot: parseConnectString(hosts).chroot !== "",
    async *list(root, recursive) {
      const read = async ({ path }: { path: string }) => {
        const node = await readNode(zk, path, signal).catch((error) => {
          if (path === root || !(error instanceof NoNodeError)) throw error;
          return undefined;
        });
        return { path, node };
      };
      const paths = recursive ? walk(zk, root, { signal, progress }) : [{ path: root }];
      for await (const { path, node } of mapPipelined(paths, read)) if (node !== undefined) yield [path, node];
    },
    async stat(path) {
      try {
        // Unlike exists, getACL also works with only the ADMIN permission.
        const { stat, acl } = await zk.getACL(path, { signal });
        return { ...stat, acl };
      } catch (error) {
        if (error instanceof NoNodeError) return undefined;
        throw error;
      }
    },
    async commit(writes) {
      await commit(zk, writes, signal);
    },
    batchSize: (maxWrites) => batchSize(zk, maxWrites),
    async setAcl(path, acl, version) {
      await zk.setACL(path, [...acl], { version, signal });
    },
    async caller() {
      const identities = await zk.whoAmI({ signal }).catch((error) => {
        if (error instanceof UnimplementedError) return [];
        throw error;
      });
      if (identities.some(({ authScheme }) => authScheme !== "ip")) return { scheme: "auth", id: "" };
      // Not every release of Apache ZooKeeper accepts an IPv6 address in an ACL.
      const address = identities[0]?.user ?? "";
      return isIPv4(address) ? { scheme: "ip", id: address } : undefined;
    },
    refusalOf(error) {
      if (signal.aborted || !(error instanceof RequestError) || error.mayHaveHappened) return undefined;
      if (error instanceof NoNodeError) return "NONODE";
      if (error instanceof BadArgumentsError) return "BADARGUMENTS";
      return error instanceof NoAuthError ? "NOAUTH" : "other";
    },
    describe: (error) => (signal.aborted ? "Interrupted." : failureText(error)),
    showProgress: (done, label, total) => progress.count(done, label, total),
  };
}

async function readNode(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<StoredNode> {
  const [{ data, stat }, reported, access] = await Promise.all([
    zk.getData(path, { signal }),
    getLifetime(zk, path, { signal }),
    zk.getACL(path, { signal }),
  ]);
  // The data of a deleted node must not get the lifetime or the ACL of its successor.
  if (access.stat.czxid !== stat.czxid) return readNode(zk, path, signal);
  const childNames = stat.numChildren === 0 ? [] : (await zk.listChildren(path, { signal }).all()).children;
  const lifetime = reported && lifetimeFrom(reported);
  return { data, stat, acl: access.acl, lifetime, childNames, isEphemeral: stat.ephemeralOwner !== 0n };
}

function commit(zk: ZooKeeper, writes: readonly Write[], signal: AbortSignal): Promise<unknown> {
  // A node of the maximum size does not fit in a multi.
  const only = writes.length === 1 ? writes[0] : undefined;
  if (only?.op === "create") return zk.create(only.path, only.entry.data, { signal, ...createOptions(only.entry) });
  if (only?.op === "set") return zk.setData(only.path, only.data, { signal, version: only.version });
  const multi = zk.multi();
  for (const write of writes) {
    if (write.op === "create") multi.create(write.path, write.entry.data, createOptions(write.entry));
    else if (write.op === "set") multi.setData(write.path, write.data, { version: write.version });
    else multi.delete(write.path, { version: write.version });
  }
  return multi.commit({ signal });
}

const createOptions = ({ acl, lifetime }: Entry): MultiCreateOptions => ({
  ...(acl === undefined ? {} : { acl: [...acl] }),
  ...(lifetime === "container" ? { mode: CreateMode.CONTAINER } : {}),
  ...(typeof lifetime === "object" ? { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: lifetime.ttlMs } : {}),
});
