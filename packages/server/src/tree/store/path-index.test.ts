import assert from "node:assert/strict";
import { test } from "node:test";
import { InvariantError } from "@vivarium/core/base";
import { extendHash, PathIndex } from "./path-index.ts";

/** Stores paths by ID, to compare them as the node store does. */
class Paths {
  readonly byId: Buffer[] = [];
  comparisons = 0;
  hasSamePath(id: number, other: number): boolean {
    return (this.byId[id] as Buffer).equals(this.byId[other] as Buffer);
  }
  isAt(id: number, bytes: Uint8Array, start: number, end: number): boolean {
    this.comparisons++;
    return (this.byId[id] as Buffer).equals(bytes.subarray(start, end));
  }
}

test("lookups reflect any sequence of inserts and removals", () => {
  const paths = new Paths();
  const index = new PathIndex(paths);
  const present = new Set<number>();
  for (let i = 0; i < 20_000; i++) paths.byId.push(Buffer.from(`/parent/child-${i}`));
  let random = 1;
  for (let i = 0; i < 100_000; i++) {
    random = (Math.imul(random, 1103515245) + 12345) & 0x7fffffff;
    const id = (random >>> 4) % paths.byId.length;
    const path = paths.byId[id] as Buffer;
    assert.equal(index.find(path, 0, path.length), present.has(id) ? id : -1);
    if (present.delete(id)) {
      index.remove(path, 0, path.length, id);
    } else {
      index.insert(index.stateOf(path, 0, path.length), id);
      present.add(id);
    }
  }
  for (const [id, path] of paths.byId.entries()) {
    assert.equal(index.find(path, 0, path.length), present.has(id) ? id : -1);
  }
});

test("removing an absent node throws InvariantError instead of looping forever", () => {
  const paths = new Paths();
  const index = new PathIndex(paths);
  paths.byId.push(Buffer.from("/a"), Buffer.from("/b"));
  const remove = (id: number) => {
    const path = paths.byId[id] as Buffer;
    index.remove(path, 0, path.length, id);
    // The removal is deferred until the next lookup.
    index.find(path, 0, path.length);
  };
  assert.throws(() => remove(0), InvariantError);
  index.insert(index.stateOf(Buffer.from("/a"), 0, 2), 0);
  assert.throws(() => remove(1), InvariantError);
  remove(0);
  assert.throws(() => remove(0), InvariantError);
});

test("deferred inserts are found before and after reserving capacity, and duplicates are rejected", () => {
  const paths = new Paths();
  const index = new PathIndex(paths, 0x5eed);
  const insertLater = (id: number) => {
    const path = paths.byId[id] as Buffer;
    index.insertLater(extendHash(index.emptyPath, path, 0, path.length), id);
  };
  const mustFind = (count: number) => {
    for (const [id, path] of paths.byId.slice(0, count).entries()) assert.equal(index.find(path, 0, path.length), id);
  };
  for (let i = 0; i < 200_000; i++) paths.byId.push(Buffer.from(`/parent/child-${i}`));
  for (let id = 0; id < 1000; id++) insertLater(id);
  mustFind(1000);
  index.reserve(50_000);
  const { bytes } = index;
  for (let id = 1000; id < 50_000; id++) insertLater(id);
  mustFind(50_000);
  assert.equal(index.bytes, bytes, "the reserved capacity was sufficient");
  for (let id = 50_000; id < 200_000; id++) insertLater(id);
  mustFind(200_000);
  const twin = paths.byId.push(paths.byId[77_777] as Buffer) - 1;
  insertLater(twin);
  assert.throws(() => index.flushDeferred(), /two nodes of one path/);
});

test("a lookup compares only about one stored path, because hash collisions are rare", () => {
  const paths = new Paths();
  const index = new PathIndex(paths, 0x5eed);
  for (let i = 0; i < 50_000; i++) {
    const path = Buffer.from(`/a/${i.toString(36)}`);
    paths.byId.push(path);
    index.insert(index.stateOf(path, 0, path.length), i);
  }
  for (const path of paths.byId) index.find(path, 0, path.length);
  assert.ok(paths.comparisons < paths.byId.length * 1.01, `${paths.comparisons} comparisons`);
});

test("paths that collide under one seed do not collide under seeds that differ only in their upper bits", () => {
  const stateOf = (seed: number, path: string) => extendHash(seed, Buffer.from(path), 0, path.length);
  const byState = new Map<number, string>();
  for (let i = 0; ; i++) {
    const path = `/${(Math.imul(i, 0x9e3779b1) >>> 0).toString(36).padStart(8, "0")}`;
    const other = byState.get(stateOf(0, path));
    byState.set(stateOf(0, path), path);
    if (other === undefined) continue;
    for (let bit = 8; bit < 32; bit++) assert.notEqual(stateOf(1 << bit, path), stateOf(1 << bit, other), `bit ${bit}`);
    return;
  }
});
