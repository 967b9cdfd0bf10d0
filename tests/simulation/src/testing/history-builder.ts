import { OpCode, type Stat, type Zxid } from "@vivarium/core/protocol";
import { checkIdempotentWrites } from "../checkers/check-idempotent-writes.ts";
import { checkReads } from "../checkers/check-reads.ts";
import { checkLockExclusion, checkNoSessionsRemain } from "../checkers/check-sessions.ts";
import { checkSubtrees } from "../checkers/check-subtrees.ts";
import { checkValues } from "../checkers/check-values.ts";
import { checkWatches } from "../checkers/check-watches.ts";
import { checkWrites } from "../checkers/check-writes.ts";
import { CommittedHistory } from "../checkers/committed-history.ts";
import type { CommittedTxn, Effect } from "../checkers/committed-txn.ts";
import type { Violation } from "../checkers/violation.ts";
import { History, type Operation, type SessionRecord } from "../workload/history.ts";

/** Builds small histories by hand, valid or invalid, to test the checkers. */
export class HistoryBuilder {
  readonly found: Violation[] = [];
  readonly committedHistory = new CommittedHistory((found) => this.found.push(found));
  readonly history = new History();
  #nowMs = 0;
  #index = 0;

  /** Adds a session, and commits its createSession transaction at `zxid`. */
  session(name: string, id: bigint, zxid: Zxid): SessionRecord {
    const session: SessionRecord = {
      name,
      id,
      connections: 1,
      operations: [],
      subtreeWatches: [],
      idempotentlyCreatedPaths: [],
      guaranteedDeletes: [],
      closing: false,
      alive: true,
      remainingMs: () => 0,
    };
    this.history.sessions.push(session);
    this.commit(zxid, { sessionId: id, type: OpCode.createSession });
    return session;
  }

  commit(zxid: Zxid, overrides: Partial<CommittedTxn> = {}): void {
    const txn: CommittedTxn = {
      zxid,
      sessionId: 1n,
      cxid: 1,
      type: OpCode.setData,
      time: 0,
      effects: [],
      deletedEphemerals: [],
      errorCode: 0,
      isResumption: false,
      digest: BigInt(zxid),
      atMs: this.#nowMs,
      ...overrides,
    };
    this.committedHistory.recordApplied("s1", txn, this.committedHistory.before(zxid));
  }

  /** Records a completed call that overlaps no other call. It succeeds unless `outcome` is given. */
  call(session: SessionRecord, overrides: Partial<Operation>): Operation {
    const operation: Operation = {
      kind: "sync",
      path: "/",
      data: "",
      version: -1,
      sequential: false,
      ephemeral: false,
      parts: [],
      paths: [],
      watch: null,
      index: this.#index++,
      session,
      invokedMs: ++this.#nowMs,
      maxSeenBefore: this.history.maxSeen,
      outcome: "ok",
      code: 0,
      returnedMs: ++this.#nowMs,
      order: this.history.nextOrder(),
      connection: session.connections,
      lastSeenZxid: this.committedHistory.lastZxid,
      stat: null,
      returnedData: "",
      children: [],
      createdPath: "",
      reads: [],
      ...overrides,
    };
    session.operations.push(operation);
    this.history.operations.push(operation);
    this.history.maxSeen = Math.max(this.history.maxSeen, operation.lastSeenZxid);
    return operation;
  }

  /** Records a write that is committed and acknowledged. */
  write(session: SessionRecord, effect: Effect, overrides: Partial<Operation> = {}): Operation {
    const zxid = this.committedHistory.lastZxid + 1;
    const type = { create: OpCode.create2, setData: OpCode.setData, delete: OpCode.delete }[effect.kind];
    const maxSeenBefore = this.history.maxSeen;
    this.commit(zxid, { sessionId: session.id, type, effects: [effect] });
    return this.call(session, {
      kind: effect.kind,
      path: effect.path,
      data: effect.kind === "delete" ? "" : effect.data,
      createdPath: effect.kind === "create" ? effect.path : "",
      maxSeenBefore,
      ...overrides,
    });
  }

  create(session: SessionRecord, path: string, data: string, owner = 0n): Operation {
    return this.write(session, { kind: "create", path, data, owner });
  }

  setData(session: SessionRecord, path: string, data: string, overrides: Partial<Operation> = {}): Operation {
    const version = (this.committedHistory.model.nodes.get(path)?.version ?? 0) + 1;
    return this.write(session, { kind: "setData", path, data, version }, overrides);
  }

  /** The node's current Stat. */
  stat(path: string): Stat {
    const node = this.committedHistory.model.nodes.get(path);
    if (node === undefined) throw new Error(`${path} does not exist in this history`);
    const { czxid, mzxid, pzxid, version, cversion, owner, childCount, data } = node;
    const counts = { dataLength: data.length, numChildren: childCount };
    return {
      czxid,
      mzxid,
      pzxid,
      version,
      cversion,
      aversion: 0,
      ephemeralOwner: owner,
      ctime: 0,
      mtime: 0,
      ...counts,
    };
  }

  getData(session: SessionRecord, path: string, overrides: Partial<Operation> = {}): Operation {
    const returnedData = this.committedHistory.model.nodes.get(path)?.data ?? "";
    return this.call(session, { kind: "getData", path, stat: this.stat(path), returnedData, ...overrides });
  }

  /** Runs the checkers and returns the distinct rules that were violated. */
  check({ linearizable = false }: { linearizable?: boolean } = {}): string[] {
    const { history, committedHistory } = this;
    const txnByOperation = checkWrites(history, committedHistory);
    const states = checkReads({ history, committedHistory, txnByOperation }, { linearizable });
    checkWatches({ history, committedHistory, txnByOperation, states });
    checkSubtrees({ history, committedHistory, txnByOperation, states });
    checkValues(history, committedHistory);
    checkIdempotentWrites(history, committedHistory);
    checkLockExclusion(history.lockIntervals, committedHistory);
    return this.rules();
  }

  checkLeftovers(): string[] {
    checkNoSessionsRemain(this.committedHistory);
    return this.rules();
  }

  rules(): string[] {
    return [...new Set(this.found.map(({ rule }) => rule))];
  }
}
