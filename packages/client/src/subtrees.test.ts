/** Tests `deleteSubtree` under concurrent changes, against a scripted server that stores only paths. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { ErrorCode, MultiRequest, MultiResponse, OpCode, Stat } from "@vivarium/core/protocol";
import { NotEmptyError, UnimplementedError } from "./errors.ts";
import { startHarness } from "./testing/harness.ts";
import { type ScriptedServer, sampleStat } from "./testing/scripted-server.ts";
import { deleteSubtree, type TreeDeleteClient } from "./tree-operations.ts";

/** Serves `nodes` as a tree. Calls `beforeFirstDelete` just before handling the first delete. */
function servePaths(server: ScriptedServer, nodes: Set<string>, beforeFirstDelete: () => void): void {
  const childrenOf = (path: string): string[] =>
    [...nodes]
      .filter((nodePath) => nodePath.slice(0, nodePath.lastIndexOf("/")) === path)
      .map((nodePath) => nodePath.slice(path.length + 1));
  const deleteErrorCode = (path: string, deletedPaths: ReadonlySet<string> = new Set()): number => {
    if (!nodes.has(path) || deletedPaths.has(path)) return ErrorCode.NONODE;
    return childrenOf(path).every((name) => deletedPaths.has(`${path}/${name}`)) ? ErrorCode.OK : ErrorCode.NOTEMPTY;
  };
  let hasBegun = false;
  const runHookOnce = (): void => {
    if (!hasBegun) beforeFirstDelete();
    hasBegun = true;
  };
  server.on("getChildren2", ({ xid, body }, connection) => {
    const path = new Reader(body).ustring();
    connection.reply(xid, nodes.has(path) ? 0 : ErrorCode.NONODE, (writer) => {
      const children = childrenOf(path);
      writer.int(children.length);
      for (const name of children) writer.ustring(name);
      Stat.write(writer, sampleStat);
    });
  });
  server.on("delete", ({ xid, body }, connection) => {
    runHookOnce();
    const path = new Reader(body).ustring();
    const err = deleteErrorCode(path);
    if (err === ErrorCode.OK) nodes.delete(path);
    connection.reply(xid, err);
  });
  server.on("multi", ({ xid, body }, connection) => {
    runHookOnce();
    const deletedPaths = new Set<string>();
    const errors = MultiRequest.read(new Reader(body)).map(({ path }) => {
      const err = deleteErrorCode(path, deletedPaths);
      if (err === ErrorCode.OK) deletedPaths.add(path);
      return err;
    });
    const isRefused = errors.some((err) => err !== ErrorCode.OK);
    if (!isRefused) for (const path of deletedPaths) nodes.delete(path);
    const results = errors.map((err) => (isRefused ? { type: OpCode.error, err } : { type: OpCode.delete }));
    connection.reply(xid, 0, (writer) =>
      MultiResponse.write(writer, results as Parameters<typeof MultiResponse.write>[1]),
    );
  });
}

const leaves = Array.from({ length: 2000 }, (_, index) => `/a/leaf-${index}`);

test("deletes a large subtree with few requests", async () => {
  const { zk, server, run } = await startHarness();
  const nodes = new Set(["/a", ...leaves, "/b"]);
  servePaths(server, nodes, () => undefined);
  const deleted = zk.deleteSubtree("/a");
  await run(100);
  await deleted;
  assert.deepEqual([...nodes], ["/b"]);
  assert.ok(server.ops.length <= 10, `${server.ops.length} requests`);
});

test("deletes nested subtrees from the bottom up", async () => {
  const { zk, server, run } = await startHarness();
  const parents = Array.from({ length: 100 }, (_, index) => `/a/${index}`);
  const nodes = new Set(["/a", ...parents, ...parents.flatMap((path) => [`${path}/x`, `${path}/y`, `${path}/y/z`])]);
  servePaths(server, nodes, () => undefined);
  const deleted = zk.deleteSubtree("/a");
  await run(100);
  await deleted;
  assert.deepEqual([...nodes], []);
  assert.ok(server.ops.filter((op) => op === "delete").length <= 1);
});

test("deletes the entire subtree despite concurrent creates and deletes", async () => {
  const { zk, server, run } = await startHarness();
  const nodes = new Set(["/a", ...leaves]);
  servePaths(server, nodes, () => {
    nodes.delete("/a/leaf-7");
    nodes.add("/a/leaf-1500/late");
  });
  const deleted = zk.deleteSubtree("/a");
  await run(100);
  await deleted;
  assert.deepEqual([...nodes], []);
  const singleDeletes = server.ops.filter((op) => op === "delete").length;
  assert.ok(
    singleDeletes > 0 && singleDeletes < 1600,
    `${singleDeletes} single deletes; expected only those from rejected batches`,
  );
});

test("deleteSubtree does not continue after its queued batch has failed with an earlier write", async () => {
  const { zk, server, run } = await startHarness({ maxInFlight: 1, extensions: false });
  const nodes = new Set(["/a", ...leaves.slice(0, 100)]);
  servePaths(server, nodes, () => undefined);
  const deleting = zk.deleteSubtree("/a");
  // This write is sent after the listing, so the batch of deletes waits behind it.
  const writing = zk.exists("/").then(() => zk.setData("/backup", ""));
  server.on("setData", () => undefined);
  const failures = [deleting, writing].map((call) => assert.rejects(call, { name: "ConnectionLossError" }));
  await run(1);
  server.last.close();
  await Promise.all([...failures, run(1000)]);
  assert.equal(nodes.size, 101);
});

test("a throttled deleteSubtree sends nothing after it has failed", async () => {
  const { zk, server, run } = await startHarness({ extensions: false });
  servePaths(server, new Set(["/a", ...leaves]), () => undefined);
  let multis = 0;
  // The four batches are refused, and the connection is lost while the first is repeated.
  server.on("multi", ({ xid }, connection) =>
    ++multis === 5 ? connection.close() : connection.reply(xid, ErrorCode.THROTTLEDOP),
  );
  const multisAtFailure = assert.rejects(zk.deleteSubtree("/a"), { name: "ConnectionLossError" }).then(() => multis);
  await run(600_000);
  assert.equal(multis, await multisAtFailure);
});

const longPath = `/a/${"x".repeat(200_000)}`;
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index);
const largeTrees: [title: string, paths: string[], minListings?: number][] = [
  ["many small subtrees", numbers(500).flatMap((index) => [`/a/${index}`, `/a/${index}/leaf`]), 400],
  ["many long paths", [longPath, ...numbers(60).map((index) => `${longPath}/${index}`)]],
  ["many long names", numbers(60).flatMap((index) => [`/a/${index}`, `/a/${index}/${"x".repeat(200_000)}`])],
  [
    "a deep chain of long paths",
    numbers(40).flatMap((depth) => [longPath + "/d".repeat(depth), `${longPath}${"/d".repeat(depth)}/leaf`]),
  ],
];
for (const [title, paths, minListings = 1] of largeTrees) {
  test(`deletes ${title} with a bounded number of bytes in flight`, async () => {
    let nodes = ["/a", ...paths, "/b"];
    let [bytes, peakBytes] = [0, 0];
    let [listings, peakListings] = [0, 0];
    const childrenOf = (path: string) =>
      nodes.filter((node) => node.lastIndexOf("/") === path.length && node.startsWith(path));
    const transfer = async (texts: readonly string[]) => {
      const size = texts.reduce((sum, text) => sum + text.length, 0);
      bytes += size;
      peakBytes = Math.max(peakBytes, bytes);
      await Promise.resolve();
      bytes -= size;
    };
    const deleteAtomically = async (batch: readonly string[]) => {
      await transfer(batch);
      if (batch.some((path) => childrenOf(path).length > 0))
        throw new NotEmptyError(ErrorCode.NOTEMPTY, { op: "delete" });
      nodes = nodes.filter((node) => !batch.includes(node));
    };
    const zk = {
      deleteAtomically,
      delete: (path: string) => deleteAtomically([path]),
      batchSize: (maxOperations: number) => maxOperations,
      deleteSubtreesAtomically: () => Promise.reject(new UnimplementedError(ErrorCode.UNIMPLEMENTED, { op: "delete" })),
      listChildren: (path: string) => ({
        async *pages() {
          const children = childrenOf(path).map((child) => child.slice(path.length + 1));
          peakListings = Math.max(peakListings, ++listings);
          await transfer([path, ...children]);
          listings--;
          yield { children };
        },
      }),
    };
    await deleteSubtree(zk as unknown as TreeDeleteClient, "/a");
    assert.deepEqual(nodes, ["/b"]);
    assert.ok(peakBytes <= 2 << 20, `${peakBytes} bytes in flight`);
    assert.ok(peakListings >= minListings, `only ${peakListings} listings were pipelined`);
  });
}
