import { ErrorCode, type Stat, type Zxid } from "@vivarium/core/protocol";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { CommittedTxn } from "../checkers/committed-txn.ts";
import type { ModelNode } from "../checkers/model.ts";
import { parentOf } from "../checkers/model.ts";
import type { Part } from "./calls.ts";

/** What a write does if it is executed at some point of the committed history. */
export interface ExpectedResult {
  /** The error code, and the index of the part that causes it. Null if the write succeeds. */
  readonly failure: { readonly code: number; readonly index: number } | null;
  /** The result of each part, as the client returns it. */
  readonly results: readonly unknown[];
  /** The changes, such as "create /a". */
  readonly changes: readonly string[];
}

/** Executes a write on the model as it was just before `txn`, with the zxid, time and session of `txn`. */
export function expectedResult(parts: readonly Part[], txn: CommittedTxn, history: CommittedHistory): ExpectedResult {
  const execution = new Execution(txn, history);
  for (const [index, part] of parts.entries()) {
    const code = execution.execute(part);
    if (code !== ErrorCode.OK) return { failure: { code, index }, results: [], changes: [] };
  }
  return { failure: null, results: execution.results, changes: execution.changes };
}

/** The node as it was after the transaction `zxid`, or null if it did not exist. */
export function nodeAt(history: CommittedHistory, path: string, zxid: Zxid): ModelNode | null {
  return history.model.states(path).findLast(({ from }) => from <= zxid)?.node ?? null;
}

export function statOf(node: ModelNode, history: CommittedHistory): Stat {
  const { czxid, mzxid, pzxid, version, cversion } = node;
  return {
    czxid,
    mzxid,
    ctime: history.get(czxid)?.time ?? 0,
    mtime: history.get(mzxid)?.time ?? 0,
    version,
    cversion,
    aversion: 0,
    ephemeralOwner: node.owner,
    dataLength: node.data.length,
    numChildren: node.childCount,
    pzxid,
  };
}

const SEQUENCE_DIGITS = 10;

class Execution {
  readonly results: unknown[] = [];
  readonly changes: string[] = [];
  readonly #txn: CommittedTxn;
  readonly #history: CommittedHistory;
  /** The nodes that earlier parts have changed. */
  readonly #changed = new Map<string, ModelNode | null>();

  constructor(txn: CommittedTxn, history: CommittedHistory) {
    this.#txn = txn;
    this.#history = history;
  }

  /** Returns the part's error code. */
  execute(part: Part): number {
    const node = this.#node(part.path);
    switch (part.kind) {
      case "create":
        return this.#create(part);
      case "createIfAbsent": {
        if (node !== null) return this.#succeed();
        const code = this.#create({ ...part, kind: "create", isSequential: false, isEphemeral: false });
        if (code === ErrorCode.OK) this.results[this.results.length - 1] = undefined;
        return code;
      }
      case "setData":
      case "check":
        if (node === null) return ErrorCode.NONODE;
        if (part.version !== -1 && part.version !== node.version) return ErrorCode.BADVERSION;
        return part.kind === "check" ? this.#succeed() : this.#setData(part.path, node, part.data);
      case "checkAbsent":
        return node === null ? this.#succeed() : ErrorCode.NODEEXISTS;
      case "delete":
        if (node === null) return ErrorCode.NONODE;
        if (node.childCount > 0) return ErrorCode.NOTEMPTY;
        this.#deleteSubtree(part.path);
        return this.#succeed();
      case "deleteSubtree":
        this.#deleteSubtree(part.path);
        return this.#succeed();
    }
  }

  #succeed(result?: unknown): number {
    this.results.push(result);
    return ErrorCode.OK;
  }

  #node(path: string): ModelNode | null {
    const changed = this.#changed.get(path);
    return changed === undefined ? nodeAt(this.#history, path, this.#txn.zxid - 1) : changed;
  }

  #create({ path: requested, data, isSequential, isEphemeral }: Part & { kind: "create" }): number {
    const { zxid, sessionId } = this.#txn;
    const parent = this.#node(parentOf(requested));
    if (parent === null) return ErrorCode.NONODE;
    // The cversion counts creates and deletes, but the sequence number counts only creates.
    const sequence = (parent.cversion + parent.childCount) / 2;
    const path = isSequential ? requested + String(sequence).padStart(SEQUENCE_DIGITS, "0") : requested;
    if (this.#node(path) !== null) return ErrorCode.NODEEXISTS;
    if (parent.owner !== 0n) return ErrorCode.NOCHILDRENFOREPHEMERALS;
    const owner = isEphemeral ? sessionId : 0n;
    const node = { data, czxid: zxid, mzxid: zxid, pzxid: zxid, version: 0, cversion: 0, owner, childCount: 0 };
    this.#changeChild(path, node);
    return this.#succeed({ path, stat: statOf(node, this.#history) });
  }

  #setData(path: string, old: ModelNode, data: string): number {
    const node = { ...old, data, version: old.version + 1, mzxid: this.#txn.zxid };
    this.#changed.set(path, node);
    this.changes.push(`setData ${path}`);
    return this.#succeed(statOf(node, this.#history));
  }

  #deleteSubtree(path: string): void {
    if (this.#node(path) === null) return;
    const earlier = this.#history.model.childrenAt(path, this.#txn.zxid - 1).map((name) => `${path}/${name}`);
    const changed = [...this.#changed.keys()].filter((other) => parentOf(other) === path);
    for (const child of [...earlier, ...changed]) this.#deleteSubtree(child);
    this.#changeChild(path, null);
  }

  #changeChild(path: string, node: ModelNode | null): void {
    const parent = this.#node(parentOf(path)) as ModelNode;
    const childCount = parent.childCount + (node === null ? -1 : 1);
    this.#changed.set(parentOf(path), { ...parent, childCount, cversion: parent.cversion + 1, pzxid: this.#txn.zxid });
    this.#changed.set(path, node);
    this.changes.push(`${node === null ? "delete" : "create"} ${path}`);
  }
}
