import { CreateMode, CreateRequest, DeleteRequest, type MultiOp, MultiRequest, OpCode } from "@vivarium/core/protocol";
import { bodies, createValue, fillerData } from "./bodies.ts";
import type { Traffic } from "./run-load.ts";
import type { LoadSession } from "./session.ts";

/** Returns a fast, deterministic xorshift generator of integers from 0 to `bound - 1`. */
function seededRandom(seed: number): (bound: number) => number {
  let state = Math.imul(seed + 1, 0x9e37_79b1);
  return (bound) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % bound;
  };
}

const pick = (list: readonly Uint8Array[], next: (bound: number) => number) => list[next(list.length)] as Uint8Array;

/** Sends getData and setData for random nodes from `paths`. */
export function readsAndWrites(
  paths: readonly string[],
  { readPercent, sizeBytes }: { readPercent: number; sizeBytes: number },
): Traffic {
  const reads = paths.map((path) => bodies.read(path));
  const data = fillerData(sizeBytes);
  const writes = readPercent === 100 ? [] : paths.map((path) => bodies.setData(path, data));
  return {
    kinds: ["read", "write"],
    connection(index) {
      const next = seededRandom(index);
      return (session) => {
        const isRead = next(100) < readPercent;
        if (isRead) session.send(OpCode.getData, pick(reads, next));
        else session.send(OpCode.setData, pick(writes, next));
        return isRead ? 0 : 1;
      };
    },
  };
}

/**
 * Like `readsAndWrites`, but encodes each request on demand. Use it when there are too many nodes to encode in advance.
 */
export function readsAndWritesAmong(
  count: number,
  pathOf: (index: number) => string,
  { readPercent, sizeBytes }: { readPercent: number; sizeBytes: number },
): Traffic {
  const data = fillerData(sizeBytes);
  return {
    kinds: ["read", "write"],
    connection(index) {
      const next = seededRandom(index);
      return (session) => {
        const isRead = next(100) < readPercent;
        session.begin(isRead ? OpCode.getData : OpCode.setData);
        session.writer.ustring(pathOf(next(count)));
        if (isRead) session.writer.bool(false);
        else {
          session.writer.buffer(data);
          session.writer.int(-1);
        }
        session.finish();
        return isRead ? 0 : 1;
      };
    },
  };
}

/** Sends the same request repeatedly. */
export function repeated(kind: string, type: number, body: Uint8Array): Traffic {
  return {
    kinds: [kind],
    connection: () => (session) => {
      session.send(type, body);
      return 0;
    },
  };
}

/** Creates persistent nodes under `parent`. */
export function creates(parent: string, sizeBytes: number): Traffic {
  const data = fillerData(sizeBytes);
  return {
    kinds: ["create"],
    connection(index) {
      let created = 0;
      return (session) => {
        session.begin(OpCode.create);
        CreateRequest.write(session.writer, createValue(`${parent}/c${index}-${created++}`, data));
        session.finish();
        return 0;
      };
    },
  };
}

/** Each connection alternately creates and deletes an ephemeral node. */
export function ephemerals(parent: string): Traffic {
  const data = fillerData(0);
  return {
    kinds: ["create", "delete"],
    connection(index) {
      let sent = 0;
      return (session) => {
        const kind = sent % 2;
        const path = `${parent}/e${index}-${sent++ >> 1}`;
        session.begin(kind === 0 ? OpCode.create : OpCode.delete);
        if (kind === 0) CreateRequest.write(session.writer, createValue(path, data, CreateMode.EPHEMERAL));
        else DeleteRequest.write(session.writer, { path, version: -1 });
        session.finish();
        return kind;
      };
    },
  };
}

/** Sends multis that each update ten nodes from `paths`. */
export function multis(paths: readonly string[], sizeBytes: number): Traffic {
  const data = fillerData(sizeBytes);
  const groups = Array.from({ length: Math.floor(paths.length / 10) }, (_, group) =>
    bodies.multi(
      paths
        .slice(group * 10, group * 10 + 10)
        .map((path) => ({ type: OpCode.setData, path, data, version: -1 }) as const),
    ),
  );
  return {
    kinds: ["multi"],
    connection(index) {
      const next = seededRandom(index);
      return (session) => {
        session.send(OpCode.multi, pick(groups, next));
        return 0;
      };
    },
  };
}

const PARTS_KEPT = 50;
const PART_BYTES = 200;

/**
 * Imitates the requests of a replicated ClickHouse table, with one replica per connection: 70% multi, 15% getData, 10%
 * exists and 5% getChildren. Each multi writes a part: it checks the replica, creates the part and its log entry,
 * advances the log pointer and deletes the oldest part. The nodes from `clickHouseNodes` must already exist.
 */
export function clickHouse(parent: string): Traffic {
  return {
    kinds: ["multi", "getData", "exists", "getChildren"],
    connection(index) {
      const replica = replicaOf(parent, index);
      const next = seededRandom(index);
      const pointer = bodies.read(`${replica}/log_pointer`);
      const list = bodies.read(`${replica}/parts`);
      let written = 0;
      return (session) => {
        const chance = next(100);
        if (chance < 70) {
          writePart(session, replica, written++);
          return 0;
        }
        if (chance < 85) session.send(OpCode.getData, pointer);
        else if (chance < 95) session.send(OpCode.exists, pointer);
        else session.send(OpCode.getChildren, list);
        return chance < 85 ? 1 : chance < 95 ? 2 : 3;
      };
    },
  };
}

const replicaOf = (parent: string, index: number) => `${parent}/replica-${String(index).padStart(4, "0")}`;

export function clickHouseNodes(parent: string, connections: number): string[] {
  const replicas = Array.from({ length: connections }, (_, index) => replicaOf(parent, index));
  return replicas.flatMap((replica) => [
    replica,
    ...["log_pointer", "parts", "log"].map((name) => `${replica}/${name}`),
  ]);
}

const part = fillerData(PART_BYTES);
const pointerData = fillerData(10);

function writePart(session: LoadSession, replica: string, n: number): void {
  const paths = (at: number) => [`${replica}/parts/all_${at}_${at}_0`, `${replica}/log/log-${at}`];
  const data = part;
  const ops: MultiOp[] = [{ type: OpCode.check, path: replica, version: -1 }];
  for (const path of paths(n)) ops.push({ type: OpCode.create, ...createValue(path, data) });
  ops.push({ type: OpCode.setData, path: `${replica}/log_pointer`, data: pointerData, version: -1 });
  if (n >= PARTS_KEPT) for (const path of paths(n - PARTS_KEPT)) ops.push({ type: OpCode.delete, path, version: -1 });
  session.begin(OpCode.multi);
  MultiRequest.write(session.writer, ops);
  session.finish();
}
