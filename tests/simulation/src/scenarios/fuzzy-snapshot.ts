import assert from "node:assert/strict";
import { Reader, Writer } from "@vivarium/core/jute";
import {
  type ACL,
  OPEN_ACL_UNSAFE,
  OpCode,
  SnapshotNode,
  type SnapshotSource,
  StatPersisted,
  type TxnBody,
} from "@vivarium/core/protocol";
import { DataTree, NONE, SnapshotLoader } from "@vivarium/server/internal/tree";

const OPTIONS = { extendedTypes: true, emulate353Ttl: false, digest: true };

export type CreateType = typeof OpCode.create | typeof OpCode.createContainer | typeof OpCode.createTTL;

/**
 * A tree, its transactions, and a snapshot that is written node by node while the tree changes.
 *
 * Call `begin`, interleave writes with `take`, then call `reload` to finish the snapshot, load it and replay the later
 * transactions.
 *
 * Vivarium's snapshots omit nodes created after the snapshot started. Apache's may include them, and Vivarium must load
 * those too, so `take` lets a scenario write any node at any point.
 */
export class FuzzySnapshot {
  readonly tree = new DataTree(OPTIONS);
  readonly #txns: { zxid: number; sessionId: bigint; body: TxnBody }[] = [];
  #zxid = 0;
  #source: SnapshotSource | null = null;
  readonly #taken = new Map<string, NodeRecord>();
  readonly #nodes = new Writer();

  write(body: TxnBody, sessionId = 1n): void {
    const txn = { zxid: ++this.#zxid, sessionId, body };
    this.#txns.push(txn);
    applyTo(this.tree, txn);
  }

  create(path: string, { acl = OPEN_ACL_UNSAFE, owner = 0n, type = OpCode.create as CreateType } = {}): void {
    this.write(this.buildCreateTxn(path, { acl, type, ephemeral: owner !== 0n }), owner === 0n ? 1n : owner);
  }

  /** Builds a create transaction as the leader does, including the parent's new cversion. */
  buildCreateTxn(
    path: string,
    { acl = OPEN_ACL_UNSAFE as ACL[], type = OpCode.create as CreateType, ephemeral = false } = {},
  ): TxnBody {
    const parent = this.tree.nodes.findPath(path.slice(0, path.lastIndexOf("/")));
    const fields = { path, data: new Uint8Array([1]), acl, parentCVersion: this.tree.nodes.cversion(parent) + 1 };
    if (type === OpCode.createContainer) return { ...fields, type };
    if (type === OpCode.createTTL) return { ...fields, type, ttl: 1000 };
    return { ...fields, type, ephemeral };
  }

  delete(path: string): void {
    this.write({ type: OpCode.delete, path });
  }

  begin(): void {
    this.#source = this.tree.snapshotSource();
  }

  /** Writes the node's current state to the snapshot. */
  take(path: string): void {
    const source = this.tree.snapshotSource();
    const nodes = new Writer();
    while (source.writeNodes(nodes, nodes.length + 1));
    source.close();
    const record = [...recordsIn(nodes)].find((record) => record.path === path);
    assert.ok(record !== undefined, `no ${path}`);
    this.#taken.set(path, record);
  }

  /** Writes all remaining nodes to the snapshot. */
  finish(): SnapshotSource {
    const source = this.#source;
    assert.ok(source !== null);
    while (source.writeNodes(this.#nodes, this.#nodes.length + 1));
    return source;
  }

  /**
   * Loads the snapshot and replays the later transactions, as a server does after a restart. Returns the resulting
   * tree.
   */
  reload(): DataTree {
    const source = this.finish();
    const { zxid } = source;
    const loader = new SnapshotLoader(OPTIONS, zxid);
    for (const [id, timeoutMs] of source.sessions) loader.session(id, timeoutMs);
    for (const [id, acl] of source.acls) loader.acl(id, [...acl]);
    const others = [...recordsIn(this.#nodes)].filter(({ path }) => !this.#taken.has(path));
    for (const { bytes, data, aclId, stat } of [...others.slice(0, 1), ...this.#taken.values(), ...others.slice(1)]) {
      loader.node(SnapshotNode.of(bytes, data, aclId, stat));
    }
    const tree = loader.finish();
    for (const txn of this.#txns) if (txn.zxid > zxid) applyTo(tree, txn);
    return tree;
  }

  /** Asserts that the reloaded tree equals the live tree, including every Stat, ACL and session. */
  assertReloads(): DataTree {
    const reloaded = this.reload();
    assert.deepEqual(contentOf(reloaded), contentOf(this.tree), "the same tree after a restart");
    assert.equal(reloaded.digest(), this.tree.digest(), "the same digest after a restart");
    return reloaded;
  }
}

function applyTo(tree: DataTree, { zxid, sessionId, body }: { zxid: number; sessionId: bigint; body: TxnBody }): void {
  tree.apply({ header: { clientId: sessionId, cxid: zxid, zxid, time: zxid, type: body.type }, body, digest: null });
}

interface NodeRecord {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly data: Uint8Array | null;
  readonly aclId: number;
  readonly stat: StatPersisted;
}

function* recordsIn(nodes: Writer): Generator<NodeRecord> {
  const reader = new Reader(nodes.copy());
  while (reader.remaining > 0) {
    const bytes = reader.bufferView() ?? new Uint8Array();
    const data = reader.bufferView();
    const path = new TextDecoder().decode(bytes);
    yield { path, bytes, data, aclId: reader.number(), stat: StatPersisted.read(reader) };
  }
}

function contentOf(tree: DataTree) {
  const { nodes } = tree;
  const nodesByPath: Record<string, unknown> = {};
  for (let id = 0; id !== NONE; id = nodes.nextInSubtree(id, 0)) {
    const acl = [...tree.acls.get(nodes.aclId(id))];
    nodesByPath[nodes.path(id)] = { stat: nodes.stat(id), data: nodes.data(id), acl };
  }
  return { nodes: nodesByPath, sessions: new Map(tree.sessions), zxid: tree.lastProcessedZxid };
}
