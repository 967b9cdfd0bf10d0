import { escapeControls } from "@vivarium/core/base";
import { type ACL, OpCode, type Txn, type TxnBody, type TxnHeader, type Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { LogContinuity, listSnapshots, tailText } from "../../storage/index.ts";
import { aclText, dataFields, dataText, sessionText, zxidText } from "../format.ts";
import { type NodeEntry, readEntries } from "../snapshots/read-nodes.ts";
import type { DataFiles } from "../tree-at.ts";
import { logFilesAt } from "./log-files.ts";
import { LogWalk } from "./log-walk.ts";
import { endText, isDamaged, readLogFile, recordOf } from "./read-log.ts";
import { timeText } from "./txn-text.ts";

/**
 * One change to a node, reconstructed from the transaction log. The state before the first logged change comes from a
 * snapshot, if one is old enough.
 */
export interface NodeChange {
  readonly header: TxnHeader;
  readonly what: "created" | "changed" | "acl" | "deleted";
  /** The previous data. Undefined if unknown; null if the node had no data or did not exist. */
  readonly before: Uint8Array | null | undefined;
  readonly after: Uint8Array | null;
  /** The ACL that this change set. */
  readonly acl?: readonly ACL[];
  /** The node's ACL after this change, or before a delete. Undefined if the files do not prove what it was. */
  readonly aclAtTheTime: readonly ACL[] | undefined;
  /** True if an ephemeral node was deleted because its session ended. */
  readonly bySessionClose: boolean;
  /** Set for a delete, if the files show how the node was created. */
  readonly lifetime?: NodeLifetime | undefined;
}

export interface NodeLifetime {
  readonly kind: "persistent" | "ephemeral" | "container" | "ttl";
  /** Set only for a TTL node. */
  readonly ttlMs?: number;
}

/** The node's state in a snapshot. */
export interface KnownNode {
  readonly data: Uint8Array | null;
  readonly mzxid: Zxid;
  readonly czxid: Zxid;
  readonly lifetime: NodeLifetime;
  /** Its ACL, which is certain only for transactions after `zxid`. */
  readonly acl?: { readonly entries: readonly ACL[]; readonly zxid: Zxid } | undefined;
}

interface LogObserver {
  record(txn: Txn): void;
  missed(zxid: Zxid): void;
}

/**
 * Yields the changes to a node that are still in the logs, oldest first. The server may be running.
 * @param observer receives every transaction, and the zxids up to which some may be missing
 * @returns a message, without a full stop, for each damaged part or gap of the log, where changes may be missing
 * @throws StorageError if there is no log
 */
export async function* historyOf(
  files: DataFiles,
  path: string,
  observer?: LogObserver,
): AsyncGenerator<NodeChange[], string[], undefined> {
  const { disk, logs } = files;
  const walk = new LogWalk(await LogContinuity.read(disk, files));
  const snapshot = (await listSnapshots(disk, files.snapshots)).at(-1);
  let history = new NodeHistory(path, snapshot && (await readNodeFromSnapshot(disk, snapshot.path, path)));
  const damages: string[] = [];
  for (const log of await logFilesAt(disk, [logs])) {
    const reading = readLogFile({
      disk,
      path: log,
      keep(entry, zxid, offset) {
        const step = walk.record(entry, zxid);
        // The ACL may have changed between the snapshot and the first record.
        if (step === null && walk.continuity.between(snapshot?.zxid ?? 0, zxid).kind === "gap") history.forgetAcl();
        if (step?.kind === "gap") {
          damages.push(`${log}: ${step.gap.reason} before the record at byte ${offset}; ${INCOMPLETE}`);
          history = new NodeHistory(path);
        }
        const { txn } = recordOf(entry, zxid, offset);
        if (txn === undefined) history.forgetAcl();
        if (txn === undefined || step?.kind === "gap") observer?.missed(zxid - (txn === undefined ? 0 : 1));
        if (txn !== undefined) observer?.record(txn);
        const changes = txn === undefined ? [] : history.apply(txn);
        return changes.length === 0 ? undefined : changes;
      },
    });
    try {
      let next = await reading.next();
      for (; next.done !== true; next = await reading.next()) yield next.value.flat();
      const tail = await walk.fileEnded(disk, log, next.value);
      if (isDamaged(next.value)) damages.push(`${log}: ${endText(next.value)}`);
      else if (tail?.intact) damages.push(`${log}: ${tailText(tail)}; ${INCOMPLETE}`);
    } finally {
      // The consumer may have stopped early.
      await reading.return({ kind: "stopped", goodBytes: 0 });
    }
  }
  const isEndReported = walk.tails.some((tail) => tail.intact !== null || !tail.looksInterrupted);
  const lost = walk.damageAtEnd(logs)?.problem ?? walk.continuity.gapAtEnd(walk.last ?? 0)?.reason;
  if (lost !== undefined && !isEndReported) damages.push(`${logs}: ${lost}; ${INCOMPLETE}`);
  return damages;
}

const INCOMPLETE = "changes in that range are not listed";

/**
 * Reads a node's state from a snapshot. Writes continue while a snapshot is taken, so the ACL may be newer than the
 * snapshot's zxid. An ACL that was never changed applies from the node's creation; any other applies only after the
 * snapshot's last transaction.
 */
async function readNodeFromSnapshot(disk: Disk, snapshot: string, path: string): Promise<KnownNode | undefined> {
  const reading = readEntries(disk, snapshot, path);
  let node: NodeEntry | undefined;
  let aclZxid: Zxid | undefined;
  while (aclZxid === undefined) {
    const next = await reading.next();
    if (next.done === true) {
      aclZxid = next.value.lastZxid ?? next.value.digest?.zxid ?? Number.POSITIVE_INFINITY;
    } else {
      node ??= next.value.find((entry) => entry.path === path);
      if (node?.stat.aversion === 0) aclZxid = node.stat.czxid;
    }
  }
  await reading.return({ nodeCount: 0, sessions: new Map(), aclCount: 0, digest: null, lastZxid: null });
  if (node === undefined) return undefined;
  const { data, stat, kind, ttlMs } = node;
  const lifetime: NodeLifetime = {
    kind: kind === "normal" ? "persistent" : kind,
    ...(ttlMs !== undefined && { ttlMs }),
  };
  return { data, mzxid: stat.mzxid, czxid: stat.czxid, lifetime, acl: { entries: node.acl, zxid: aclZxid } };
}

function lifetimeOf(create: TxnBody): NodeLifetime {
  if (create.type === OpCode.createTTL) return { kind: "ttl", ttlMs: create.ttl };
  if (create.type === OpCode.createContainer) return { kind: "container" };
  return { kind: "ephemeral" in create && create.ephemeral ? "ephemeral" : "persistent" };
}

export class NodeHistory {
  readonly #path: string;
  readonly #known: KnownNode | undefined;
  /** Undefined until the log has set the data. */
  #data: Uint8Array | null | undefined;
  #acl: KnownNode["acl"];
  #owner = 0n;
  /** Undefined until the log has created the node. */
  #lifetime: NodeLifetime | undefined;

  /** @param known the node's state in the oldest snapshot */
  constructor(path: string, known?: KnownNode) {
    this.#path = path;
    this.#known = known;
    this.#acl = known?.acl;
  }

  /** Call when transactions may be missing: the ACL is unknown until the log sets one. */
  forgetAcl(): void {
    this.#acl = undefined;
  }

  /** Returns the changes that a transaction made to the node, usually none. */
  apply({ header, body }: Txn): NodeChange[] {
    if (body.type === OpCode.multi) {
      // A failed multi is logged as error entries, and changes nothing.
      if (body.txns.some((txn) => txn.type === OpCode.error)) return [];
      return body.txns.flatMap((txn) => this.#applyOne(txn, header));
    }
    return this.#applyOne(body, header);
  }

  #applyOne(body: TxnBody, header: TxnHeader): NodeChange[] {
    if (body.type === OpCode.closeSession) {
      const isOwnedBySession =
        [...body.paths2Delete].includes(this.#path) || (this.#owner !== 0n && this.#owner === header.clientId);
      return isOwnedBySession ? [this.#change(header, "deleted", null, true)] : [];
    }
    if (!("path" in body) || body.path !== this.#path) return [];
    switch (body.type) {
      case OpCode.delete:
      case OpCode.deleteContainer:
        return [this.#change(header, "deleted", null)];
      case OpCode.setData:
      case OpCode.reconfig:
        return [this.#change(header, "changed", copyOf(body.data))];
      case OpCode.setACL:
        this.#acl = { entries: body.acl, zxid: 0 };
        return [{ ...this.#change(header, "acl", this.#before(header) ?? null), acl: body.acl }];
      case OpCode.check:
        return [];
      default: {
        this.#data = null;
        this.#lifetime = lifetimeOf(body);
        this.#acl = { entries: body.acl, zxid: 0 };
        const change = this.#change(header, "created", copyOf(body.data));
        this.#owner = "ephemeral" in body && body.ephemeral ? header.clientId : 0n;
        return [{ ...change, acl: body.acl }];
      }
    }
  }

  #change(header: TxnHeader, what: NodeChange["what"], after: Uint8Array | null, bySessionClose = false): NodeChange {
    const before = this.#before(header);
    // An ACL change leaves the data as it was, which may be unknown.
    if (what !== "acl") this.#data = after;
    if (what === "deleted") this.#owner = 0n;
    const aclAtTheTime = this.#acl !== undefined && header.zxid > this.#acl.zxid ? this.#acl.entries : undefined;
    const change = { header, what, before, after, aclAtTheTime, bySessionClose };
    if (what !== "deleted") return change;
    const known = this.#known !== undefined && this.#known.czxid < header.zxid ? this.#known.lifetime : undefined;
    return { ...change, lifetime: this.#lifetime ?? known };
  }

  #before({ zxid }: TxnHeader): Uint8Array | null | undefined {
    if (this.#data !== undefined || this.#known === undefined) return this.#data;
    return this.#known.mzxid < zxid ? this.#known.data : undefined;
  }
}

/** Copies the data, because the reader reuses its buffer. */
const copyOf = (data: Uint8Array | null): Uint8Array | null => (data === null ? null : data.slice());

/** The ID of the server that created a session: the top byte of the session ID. */
const serverOf = (session: bigint): number => Number(BigInt.asUintN(64, session) >> 56n);

const verbs = { created: "created", changed: "set", acl: "given another ACL", deleted: "deleted" } as const;

export function changeText({ header, what, before, after, acl, bySessionClose }: NodeChange): string {
  const actor = `session ${sessionText(header.clientId)} (server ${serverOf(header.clientId)})`;
  const values = {
    created: () => dataText(after),
    changed: () => `${before === undefined ? "?" : dataText(before)} → ${dataText(after)}`,
    acl: () => escapeControls((acl ?? []).map(aclText).join(",")),
    deleted: () => (before === undefined ? "" : `was ${dataText(before)}`),
  };
  const by = bySessionClose ? "by the end of its" : "by";
  return `${timeText(header.time)} ${zxidText(header.zxid)} ${verbs[what]} ${by} ${actor} ${values[what]()}`.trimEnd();
}

export function changeFields({ header, what, before, after, acl, bySessionClose, lifetime }: NodeChange): object {
  return {
    time: timeText(header.time),
    zxid: zxidText(header.zxid),
    what,
    session: sessionText(header.clientId),
    server: serverOf(header.clientId),
    ...(before === undefined ? {} : { before: dataFields(before) }),
    after: dataFields(after),
    ...(acl === undefined ? {} : { acl: acl.map(aclText) }),
    bySessionClose,
    ...lifetime,
  };
}
