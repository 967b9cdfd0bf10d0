// Writes every transaction type through the client port. The disk fixtures and the data directory tests use it.

import { until } from "@vivarium/test-support/processes";
import { superUser } from "./dump-tree.ts";
import { IndependentClient } from "./independent-client.ts";
import { type MultiOp, type OpName, openAcl } from "./records.ts";

/** Server properties that enable all transaction types and make container deletion fast. */
export const everythingProperties = {
  "zookeeper.extendedTypesEnabled": "true",
  "znode.container.checkIntervalMs": 200,
};

const bobAcl = [{ perms: 31, scheme: "digest", id: "bob:iUnL3cVsuiT3jpPP1j1E6U6uaaU=" }];
const c = (op: OpName, path: string, more = {}): MultiOp => ({ op, path, ...more });

/** Returns a mix of repeating and random bytes, to exercise a compressor across several blocks. */
function compressibleData(sizeBytes: number): Buffer {
  let seed = 42;
  const bytes = Buffer.alloc(sizeBytes);
  for (let i = 0; i < sizeBytes; i++) {
    seed = (Math.imul(seed, 1103515245) + 12345) >>> 0;
    bytes[i] = i % 1000 < 900 ? 97 + (i % 26) : seed >>> 24;
  }
  return bytes;
}

export interface WriteOptions {
  readonly root?: string;
  /** Whether to wait for the server to delete a container and a TTL node. Default: true. */
  readonly withDeletions?: boolean;
  readonly bigDataBytes?: number;
}

/** Returns the sessions that remain open, without a connection. */
export async function writeEverything(
  { port }: { readonly port: number },
  { root = "/all", withDeletions = true, bigDataBytes = 0 }: WriteOptions = {},
) {
  const writer = await IndependentClient.connect({ port, timeOut: 30_000 });
  const closing = await IndependentClient.connect({ port, timeOut: 8000 });
  const empty = await IndependentClient.connect({ port, timeOut: 40_000 });
  await writer.request("auth", { scheme: "digest", auth: superUser });

  await writer.request("create", { path: root, data: "everything" });
  await writer.request("create", { path: `${root}/null`, data: null });
  await writer.request("create2", { path: `${root}/create2`, data: "two" });
  await writer.request("create", { path: `${root}/日本-ż`, data: Buffer.from([0, 1, 2, 255]) });
  await writer.request("create", { path: `${root}/bob`, data: "secret", acl: bobAcl });
  await writer.request("create", {
    path: `${root}/mixed`,
    acl: [...bobAcl, { perms: 1, scheme: "ip", id: "127.0.0.0/8" }],
  });
  for (let i = 0; i < 3; i++) await writer.request("create", { path: `${root}/seq-`, flags: 2, data: String(i) });
  await writer.request("create", { path: `${root}/eph`, flags: 1, data: "mine" });
  await writer.request("create", { path: `${root}/eph-`, flags: 3 });
  await closing.request("create", { path: `${root}/short-lived`, flags: 1 });
  await closing.request("create2", { path: `${root}/short-lived-`, flags: 3 });

  await writer.request("createContainer", { path: `${root}/container`, flags: 4, data: "c" });
  await writer.request("create", { path: `${root}/container/child` });
  await writer.request("createTTL", { path: `${root}/ttl`, flags: 5, ttl: 86_400_000n, data: "t" });
  await writer.request("createTTL", { path: `${root}/ttl-`, flags: 6, ttl: 1_099_511_627_775n });

  await writer.request("setData", { path: `${root}/create2`, data: "changed", version: 0 });
  await writer.request("setData", { path: `${root}/create2`, data: null });
  await writer.request("setACL", { path: `${root}/null`, acl: bobAcl, version: 0 });
  await writer.request("setACL", { path: `${root}/mixed`, acl: openAcl });
  await writer.request("create", { path: `${root}/gone` });
  await writer.request("delete", { path: `${root}/gone`, version: 0 });

  await writer.call("create", { path: root });
  await writer.call("delete", { path: `${root}/none` });
  await writer.call("setData", { path: root, version: 99 });

  await multis(writer, root);
  await writer.request("create", { path: `/zookeeper/quota${root}`, data: null });
  await writer.request("create", { path: `/zookeeper/quota${root}/zookeeper_limits`, data: "count=1000,bytes=100000" });
  await writer.request("create", { path: `/zookeeper/quota${root}/zookeeper_stats`, data: "count=0,bytes=0" });
  await writer.request("create", { path: `${root}/counted`, data: "12345" });

  if (bigDataBytes > 0) await writer.request("create", { path: `${root}/big`, data: compressibleData(bigDataBytes) });
  if (withDeletions) await deletions(writer, root);
  await closing.close();
  const sessions = [writer, empty].map(({ sessionId, passwd, timeOut }) => ({ sessionId, passwd, timeOut }));
  for (const client of [writer, empty]) client.destroy();
  return { sessions };
}

async function multis(client: IndependentClient, root: string): Promise<void> {
  await client.request("multi", {
    ops: [
      c("create", `${root}/m`, { data: "m" }),
      c("create2", `${root}/m/two`, { data: "2" }),
      c("create", `${root}/m/seq-`, { flags: 2 }),
      c("create", `${root}/m/eph`, { flags: 1 }),
      c("createContainer", `${root}/m/container`, { flags: 4 }),
      c("createTTL", `${root}/m/ttl`, { flags: 5, ttl: 86_400_000n }),
      c("setData", `${root}/m/two`, { data: "22", version: 0 }),
      c("check", `${root}/m`, { version: 0 }),
      c("create", `${root}/m/gone`),
      c("delete", `${root}/m/gone`),
    ],
  });
  await client.request("multi", { ops: [c("create", `${root}/m/never`), c("check", `${root}/m`, { version: 9 })] });
  await client.request("multi", { ops: [] });
}

async function deletions(client: IndependentClient, root: string): Promise<void> {
  await client.request("createContainer", { path: `${root}/emptied`, flags: 4 });
  await client.request("create", { path: `${root}/emptied/child` });
  await client.request("delete", { path: `${root}/emptied/child` });
  await client.request("createTTL", { path: `${root}/expired`, flags: 5, ttl: 1n });
  for (const path of [`${root}/emptied`, `${root}/expired`]) {
    await until(`the server to delete ${path}`, async () => (await client.call("exists", { path })).err === -101);
  }
}
