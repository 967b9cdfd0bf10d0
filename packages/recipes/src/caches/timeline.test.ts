/**
 * Tests the timeline against a tree that changes randomly while it is read. Every consistent view must equal the tree
 * after some transaction, and the last view must equal the final tree.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { NodeEvent, Stat } from "@vivarium/client";
import { type ReadResult, Timeline } from "./timeline.ts";

/** A small seeded random number generator, so that failures are reproducible. */
function createRng(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % below;
  };
}

type RandomInt = (below: number) => number;
interface Node {
  czxid: number;
  mzxid: number;
}

/** A model server. Its events may be delayed, but arrive before any response that reflects their change. */
class Server {
  readonly nodes = new Map<string, Node>();
  readonly history = new Set<string>();
  zxid = 10;
  readonly events: NodeEvent[] = [];

  constructor(randomInt: RandomInt) {
    for (const path of ["/a", "/b", "/c"]) if (randomInt(2) === 0) this.nodes.set(path, { czxid: 1, mzxid: 1 });
    this.history.add(textOf(this.nodes));
  }

  /** Applies a random transaction of one or two writes. */
  write(randomInt: RandomInt, sendsZxid: boolean): void {
    const mzxid = ++this.zxid;
    for (let left = 1 + randomInt(2); left > 0; left--) {
      const path = `/${"abc"[randomInt(3)]}`;
      const node = this.nodes.get(path);
      const type = node === undefined ? "created" : randomInt(3) === 0 ? "deleted" : "dataChanged";
      if (type === "deleted") this.nodes.delete(path);
      else this.nodes.set(path, { czxid: node?.czxid ?? mzxid, mzxid });
      this.events.push({ type, path, zxid: sendsZxid ? mzxid : null });
    }
    this.history.add(textOf(this.nodes));
  }

  read(path: string): ReadResult<string> | null {
    const node = this.nodes.get(path);
    return node === undefined ? null : { data: "", stat: node as Stat };
  }
}

function textOf(nodes: ReadonlyMap<string, Node>): string {
  return [...nodes]
    .map(([path, { czxid, mzxid }]) => `${path} ${czxid} ${mzxid}`)
    .sort()
    .join(", ");
}

class ModelCache {
  readonly view = new Map<string, Node>();
  readonly timeline = new Timeline<string>();
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  receive(count = Number.POSITIVE_INFINITY): void {
    for (const event of this.#server.events.splice(0, count)) this.timeline.push(event);
  }

  /**
   * Reads the changed nodes and applies the result to the view. Returns false if no consistent view exists yet.
   * `betweenReads` is called before each read, while no response has arrived yet.
   */
  catchUp(randomInt: RandomInt, betweenReads: () => void): boolean {
    const { timeline } = this;
    const pushedAtRequest = timeline.startRound();
    const responses = timeline.pathsToRead.map((path) => {
      betweenReads();
      return { path, reading: this.#server.read(path), events: this.#server.events.length };
    });
    let received = 0;
    for (const { path, reading, events } of responses) {
      // Later events may arrive in the same packet.
      const next = Math.min(this.#server.events.length, events - received + randomInt(2));
      this.receive(next);
      received += next;
      if (randomInt(8) === 0) timeline.compact((cached) => this.view.has(cached));
      timeline.recordRead(path, reading, pushedAtRequest);
    }
    if (responses.length === 0) this.receive();
    const steps = timeline.take(pushedAtRequest);
    const givesUp = timeline.hasStepsBefore(pushedAtRequest) && randomInt(3) === 0;
    const inconsistentSteps = givesUp ? timeline.takeInconsistent(pushedAtRequest) : [];
    for (const { type, path, reading } of [...(steps ?? []), ...inconsistentSteps]) {
      if (type === "deleted" || reading === null) this.view.delete(path);
      else if (reading !== undefined) this.view.set(path, reading.stat);
    }
    return steps !== null && !givesUp;
  }
}

for (const sendsZxid of [true, false]) {
  test(`every consistent view equals a past state of the tree${sendsZxid ? "" : ", even if events have no zxid"}`, () => {
    for (let seed = 1; seed <= 5000; seed++) {
      const randomInt = createRng(seed);
      const server = new Server(randomInt);
      const cache = new ModelCache(server);
      const { view, timeline } = cache;
      const write = (): void => {
        if (randomInt(2) === 0) server.write(randomInt, sendsZxid);
      };
      for (const path of ["/a", "/b", "/c"]) {
        write();
        const readResult = server.read(path);
        cache.receive();
        if (readResult !== null) view.set(path, readResult.stat);
      }
      timeline.begin();
      for (let rounds = 0; rounds < 8; rounds++) {
        write();
        cache.receive(randomInt(4));
        if (!cache.catchUp(randomInt, write)) continue;
        assert.ok(server.history.has(textOf(view)), `seed ${seed}: the tree was never in state ${textOf(view)}`);
      }
      for (let rounds = 0; rounds < 3; rounds++) {
        cache.receive();
        cache.catchUp(randomInt, () => undefined);
      }
      assert.equal(timeline.length, 0, `seed ${seed}`);
      assert.equal(textOf(view), textOf(server.nodes), `seed ${seed}`);
    }
  });
}

test("a node that is written faster than it can be read does not block updates of other nodes", () => {
  const timeline = new Timeline<string>();
  const read = (path: string, mzxid: number, pushedAtRequest: number): void =>
    timeline.recordRead(path, { data: "", stat: { czxid: 1, mzxid } as Stat }, pushedAtRequest);
  let zxid = 1;
  let appliedSteps = 0;
  for (let round = 0; round < 20; round++) {
    const pushedAtRequest = timeline.pushed;
    const { pathsToRead } = timeline;
    const other = pathsToRead.filter((path) => path !== "/hot");
    timeline.push({ type: "dataChanged", path: `/other-${round}`, zxid: ++zxid });
    timeline.push({ type: "dataChanged", path: "/hot", zxid: ++zxid });
    for (const path of other) read(path, 2 * Number(path.slice("/other-".length)) + 2, pushedAtRequest);
    if (pathsToRead.includes("/hot")) read("/hot", zxid, pushedAtRequest);
    appliedSteps += timeline.take(pushedAtRequest)?.length ?? 0;
  }
  assert.ok(appliedSteps > 30, `${appliedSteps}`);
});

test("the first view waits for a read of a node that was re-created during the initial load", () => {
  const timeline = new Timeline<string>();
  timeline.push({ type: "deleted", path: "/a", zxid: null });
  timeline.push({ type: "created", path: "/a", zxid: 7 });
  timeline.begin();
  assert.deepEqual([timeline.take(timeline.pushed), timeline.pathsToRead], [null, ["/a"]]);
});

test("the pending steps are bounded while no read completes", () => {
  const timeline = new Timeline<string>();
  timeline.startRound();
  for (let zxid = 1; zxid <= 20_000; zxid++) {
    timeline.push({ type: "dataChanged", path: "/hot", zxid });
    timeline.push({ type: "created", path: `/n${zxid}`, zxid });
    timeline.push({ type: "deleted", path: `/n${zxid - 1}`, zxid });
    if (timeline.needsCompaction) timeline.compact((path) => path === "/hot" || path === "/n0");
    assert.ok(timeline.length < 10_010);
  }
  assert.deepEqual([timeline.pathsToRead.sort(), timeline.hasStepsFor("/n0")], [["/hot", "/n20000"], true]);
});
