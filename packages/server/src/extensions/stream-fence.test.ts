import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, errorName, makeZxid, OpCode, StreamBoundary } from "@vivarium/core/protocol";
import { StreamFence } from "./stream-fence.ts";

const SESSION = 7n;
const [FIRST, SECOND] = [makeZxid(1, 10), makeZxid(1, 20)];
const BOUNDARY_NAMES = {
  [StreamBoundary.open]: "OPEN",
  [StreamBoundary.continue]: "CONTINUE",
  [StreamBoundary.end]: "END",
};

/** A fence on which the session has opened the stream FIRST, and the names of what the leader would log. */
class Leader {
  readonly log: string[] = [];
  sessionError: number = ErrorCode.OK;
  nextZxid = makeZxid(1, 30);
  readonly fence = new StreamFence(() => this.sessionError);

  constructor() {
    this.fence.open(SESSION, FIRST);
  }

  write(streamId: number, sequence: number): void {
    this.#submit({ type: OpCode.setData, sessionId: SESSION, stream: { streamId, sequence, refusalCxid: 0 } });
  }

  plain(type: number, sessionId = SESSION): void {
    this.#submit({ type, sessionId, stream: null });
  }

  #submit(fields: Omit<Parameters<StreamFence["admit"]>[0], "owner">): void {
    const write = { ...fields, owner: null };
    const boundary = this.fence.boundaryBefore(write);
    if (boundary !== undefined) this.log.push(BOUNDARY_NAMES[boundary]);
    this.log.push(errorName(this.fence.admit(write, this.nextZxid)));
  }
}

const cases: Record<string, { run(leader: Leader): void; log: string }> = {
  "a new stream fences the previous one, whose late writes do not break the new one": {
    run(leader) {
      leader.write(FIRST, 0);
      leader.fence.open(SESSION, SECOND);
      leader.write(FIRST, 0);
      leader.write(SECOND, 0);
    },
    log: "OK SESSIONMOVED OK",
  },
  "a missing write breaks the stream": {
    run(leader) {
      for (const sequence of [0, 2, 1]) leader.write(FIRST, sequence);
    },
    log: "OK SESSIONMOVED SESSIONMOVED",
  },
  "a stream stays broken when the session's owner changes back": {
    run(leader) {
      leader.sessionError = ErrorCode.SESSIONMOVED;
      leader.write(FIRST, 0);
      leader.sessionError = ErrorCode.OK;
      leader.write(FIRST, 0);
    },
    log: "SESSIONMOVED SESSIONMOVED",
  },
  "a write without a stream ends the stream, once": {
    run(leader) {
      leader.plain(OpCode.setData);
      leader.plain(OpCode.setData);
      leader.write(FIRST, 0);
    },
    log: "END OK OK SESSIONMOVED",
  },
  "a broken stream still gets its END boundary": {
    run(leader) {
      leader.write(FIRST, 1);
      leader.plain(OpCode.setData);
    },
    log: "SESSIONMOVED END OK",
  },
  "createSession and the writes of other sessions leave the stream open": {
    run(leader) {
      leader.plain(OpCode.createSession);
      leader.plain(OpCode.setData, 8n);
      leader.write(FIRST, 0);
    },
    log: "OK OK OK",
  },
  "closeSession ends the stream without a boundary": {
    run(leader) {
      leader.plain(OpCode.closeSession);
      leader.sessionError = ErrorCode.SESSIONEXPIRED;
      leader.write(FIRST, 0);
    },
    log: "OK SESSIONEXPIRED",
  },
  "CONTINUE precedes the first write after learners have joined": {
    run(leader) {
      leader.fence.learnerJoined();
      leader.fence.learnerJoined();
      leader.write(FIRST, 0);
      leader.write(FIRST, 1);
    },
    log: "CONTINUE OK OK",
  },
  "a write is refused if its zxid would be in the next epoch": {
    run(leader) {
      leader.nextZxid = makeZxid(2, 0);
      leader.write(FIRST, 0);
    },
    log: "SESSIONMOVED",
  },
};

for (const [title, { run, log }] of Object.entries(cases)) {
  test(title, () => {
    const leader = new Leader();
    run(leader);
    assert.equal(leader.log.join(" "), log);
  });
}
