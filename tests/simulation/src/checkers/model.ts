import { OpCode, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { CommittedTxn, Effect } from "./committed-txn.ts";
import { type Report, violation } from "./violation.ts";

export interface ModelNode {
  readonly data: string;
  readonly czxid: Zxid;
  readonly mzxid: Zxid;
  readonly pzxid: Zxid;
  readonly version: number;
  readonly cversion: number;
  readonly owner: bigint;
  readonly childCount: number;
}

/** A node's state from a zxid until the next state. `node` is null while the node does not exist. */
export interface State {
  readonly from: Zxid;
  readonly node: ModelNode | null;
}

interface ChildChange {
  readonly zxid: Zxid;
  readonly name: string;
  readonly exists: boolean;
}

export interface ModelSession {
  readonly id: bigint;
  readonly openedAt: Zxid;
  closedAt: Zxid | null;
  /** The simulated time at which the session was closed. */
  closedMs: number;
  /** True if the server expired the session. */
  expired: boolean;
}

const NEVER_CREATED: readonly State[] = [{ from: 0, node: null }];
/** The built-in nodes and their child counts. They are created without transactions, which affects their cversion. */
const BUILT_IN_NODES = { "/": 1, "/zookeeper": 2, "/zookeeper/config": 0, "/zookeeper/quota": 0 };

/**
 * The reference model of the tree. It applies committed transactions without using any server code, and keeps every
 * past state of each node so that reads can be checked against them.
 */
export class Model {
  readonly nodes = new Map<string, ModelNode>();
  readonly sessions = new Map<bigint, ModelSession>();
  readonly #states = new Map<string, State[]>();
  readonly #children = new Map<string, ChildChange[]>();
  readonly #ephemeralsBySession = new Map<bigint, Set<string>>();
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
    for (const [path, childCount] of Object.entries(BUILT_IN_NODES)) {
      this.nodes.set(path, { ...newNode({ zxid: 0, data: "", owner: 0n }), childCount, cversion: -childCount });
    }
  }

  /** States of a node, oldest first. */
  states(path: string): readonly State[] {
    return this.#states.get(path) ?? NEVER_CREATED;
  }

  /** Names of a node's children at a zxid, sorted. */
  childrenAt(path: string, zxid: Zxid): string[] {
    const names = new Set<string>();
    for (const change of this.#children.get(path) ?? []) {
      if (change.zxid > zxid) break;
      if (change.exists) names.add(change.name);
      else names.delete(change.name);
    }
    return [...names].sort();
  }

  ephemeralsOf(sessionId: bigint): string[] {
    return [...(this.#ephemeralsBySession.get(sessionId) ?? [])].sort();
  }

  apply(txn: CommittedTxn): void {
    if (txn.type === OpCode.createSession) this.#openSession(txn);
    for (const effect of txn.effects) this.#applyEffect(effect, txn);
    if (txn.type === OpCode.closeSession) this.#closeSession(txn);
  }

  #openSession({ sessionId: id, zxid }: CommittedTxn): void {
    if (this.sessions.has(id)) {
      this.#fail("session ids are unique", `session 0x${hex(id)} is opened again at 0x${zxidHex(zxid)}`, hex(id));
    }
    this.sessions.set(id, { id, openedAt: zxid, closedAt: null, closedMs: 0, expired: false });
  }

  #closeSession({ sessionId, zxid, deletedEphemerals, cxid, atMs }: CommittedTxn): void {
    const session = this.sessions.get(sessionId);
    if (session !== undefined && session.closedAt === null) {
      session.closedAt = zxid;
      session.closedMs = atMs;
      session.expired = cxid === 0;
    }
    for (const path of this.ephemeralsOf(sessionId)) {
      if (!deletedEphemerals.includes(path)) {
        const message = `closeSession of 0x${hex(sessionId)} at 0x${zxidHex(zxid)} does not name its ephemeral ${path}`;
        this.#fail("closing a session deletes its ephemerals", message, path, hex(sessionId));
      }
      this.#delete(path, zxid);
    }
  }

  #applyEffect(effect: Effect, { zxid }: CommittedTxn): void {
    if (effect.kind === "create") this.#create(effect, zxid);
    else if (effect.kind === "setData") this.#setData(effect, zxid);
    else this.#delete(effect.path, zxid);
  }

  #create({ path, data, owner }: Effect & { kind: "create" }, zxid: Zxid): void {
    const parent = this.nodes.get(parentOf(path));
    if (this.nodes.has(path)) return this.#reportInvalidTxn(`create of ${path}, which exists`, zxid, path);
    if (parent === undefined) return this.#reportInvalidTxn(`create of ${path} without a parent`, zxid, path);
    if (owner !== 0n) this.#addEphemeral(owner, path, zxid);
    this.nodes.set(path, newNode({ zxid, data, owner }));
    this.#changeChild(path, zxid, true);
    this.#recordState(path, zxid);
  }

  #addEphemeral(owner: bigint, path: string, zxid: Zxid): void {
    const session = this.sessions.get(owner);
    if (session === undefined || session.closedAt !== null) {
      const message = `${path} is created at 0x${zxidHex(zxid)} by session 0x${hex(owner)}, which is not open`;
      this.#fail("a closed session creates nothing", message, path, hex(owner));
    }
    const owned = this.#ephemeralsBySession.get(owner) ?? new Set();
    owned.add(path);
    this.#ephemeralsBySession.set(owner, owned);
  }

  #setData({ path, data, version }: Effect & { kind: "setData" }, zxid: Zxid): void {
    const node = this.nodes.get(path);
    if (node === undefined) return this.#reportInvalidTxn(`setData of ${path}, which does not exist`, zxid, path);
    if (version !== node.version + 1) {
      return this.#reportInvalidTxn(`setData of ${path} from version ${node.version} to ${version}`, zxid, path);
    }
    this.nodes.set(path, { ...node, data, version, mzxid: zxid });
    this.#recordState(path, zxid);
  }

  #delete(path: string, zxid: Zxid): void {
    const node = this.nodes.get(path);
    if (node === undefined) return this.#reportInvalidTxn(`delete of ${path}, which does not exist`, zxid, path);
    if (node.childCount > 0) return this.#reportInvalidTxn(`delete of ${path}, which has children`, zxid, path);
    this.nodes.delete(path);
    this.#ephemeralsBySession.get(node.owner)?.delete(path);
    this.#changeChild(path, zxid, false);
    this.#recordState(path, zxid);
  }

  #changeChild(path: string, zxid: Zxid, exists: boolean): void {
    const parentPath = parentOf(path);
    const parent = this.nodes.get(parentPath) as ModelNode;
    const childCount = parent.childCount + (exists ? 1 : -1);
    this.nodes.set(parentPath, { ...parent, childCount, cversion: parent.cversion + 1, pzxid: zxid });
    const changes = this.#children.get(parentPath) ?? [];
    changes.push({ zxid, name: path.slice(path.lastIndexOf("/") + 1), exists });
    this.#children.set(parentPath, changes);
    this.#recordState(parentPath, zxid);
  }

  #recordState(path: string, from: Zxid): void {
    const states = this.#states.get(path) ?? [...NEVER_CREATED];
    if (states.at(-1)?.from === from) states.pop();
    states.push({ from, node: this.nodes.get(path) ?? null });
    this.#states.set(path, states);
  }

  #reportInvalidTxn(message: string, zxid: Zxid, path: string): void {
    this.#fail("committed transactions can be applied", `0x${zxidHex(zxid)} is a ${message}`, path);
  }

  #fail(rule: string, message: string, ...about: string[]): void {
    this.#report(violation(rule, message, ...about));
  }
}

function newNode({ zxid, data, owner }: { zxid: Zxid; data: string; owner: bigint }): ModelNode {
  return { data, czxid: zxid, mzxid: zxid, pzxid: zxid, version: 0, cversion: 0, owner, childCount: 0 };
}

/** The checkers have their own copy, so that they do not share a bug with the code that they check. */
export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/")) || "/";
}

export function hex(sessionId: bigint): string {
  return BigInt.asUintN(64, sessionId).toString(16);
}
