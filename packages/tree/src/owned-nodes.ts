/**
 * The nodes that somebody will delete one day: ephemerals by the session that owns them, containers and TTL nodes for
 * the reaper. @see ContainerManager
 */
import { ownerTtlMs } from "@vivarium/protocol";
import { heapOfPath } from "./heap-size.ts";
import { Kind } from "./node-record.ts";
import type { NodeId, NodeStore } from "./node-store.ts";

/** The ephemerals of one session. */
interface Ephemerals {
  readonly sessionId: bigint;
  readonly nodes: Set<NodeId>;
  /** What their paths take in the transaction that ends the session. */
  pathBytes: number;
}

const NOBODYS: Ephemerals = { sessionId: 0n, nodes: new Set(), pathBytes: 0 };

/** What a path takes in a transaction: its UTF-8 bytes and their length. */
export function writtenPathBytes(pathLength: number): number {
  return 4 + pathLength;
}

export class OwnedNodes {
  readonly containers = new Set<NodeId>();
  readonly ttls = new Set<NodeId>();
  readonly #nodes: NodeStore;
  readonly #bySession = new Map<bigint, Ephemerals>();
  /** Whose node was removed last: the next is mostly of the same session, which has ended. */
  #lastLoser = NOBODYS;
  #ephemeralCount = 0;
  #heapBytes = 0;

  constructor(nodes: NodeStore) {
    this.#nodes = nodes;
  }

  get ephemeralCount(): number {
    return this.#ephemeralCount;
  }

  /** Of containers and TTL nodes, with the paths that the reaper makes of them. */
  get heapBytes(): number {
    return this.#heapBytes;
  }

  /** Sessions that own at least one node. */
  sessions(): Iterable<bigint> {
    return this.#bySession.keys();
  }

  ephemerals(sessionId: bigint): ReadonlySet<NodeId> {
    return this.#ephemeralsOf(sessionId).nodes;
  }

  /** Bytes that the paths of a session's ephemerals will take in the transaction that ends it. */
  ephemeralPathBytes(sessionId: bigint): number {
    return this.#ephemeralsOf(sessionId).pathBytes;
  }

  #ephemeralsOf(sessionId: bigint): Ephemerals {
    return this.#bySession.get(sessionId) ?? NOBODYS;
  }

  /** After a node got its owner. */
  added(id: NodeId): void {
    switch (this.#nodes.kind(id)) {
      case Kind.ephemeral:
        this.#addEphemeral(id);
        break;
      case Kind.container:
        this.containers.add(id);
        this.#heapBytes += heapOfPath(this.#nodes.pathLength(id));
        break;
      case Kind.ttl:
        this.ttls.add(id);
        this.#heapBytes += heapOfPath(this.#nodes.pathLength(id));
        break;
    }
  }

  /** Before a node goes away. */
  removing(id: NodeId): void {
    switch (this.#nodes.kind(id)) {
      case Kind.ephemeral:
        this.#removeEphemeral(id);
        break;
      case Kind.container:
        this.containers.delete(id);
        this.#heapBytes -= heapOfPath(this.#nodes.pathLength(id));
        break;
      case Kind.ttl:
        this.ttls.delete(id);
        this.#heapBytes -= heapOfPath(this.#nodes.pathLength(id));
        break;
    }
  }

  /**
   * Paths of the nodes that have outlived their use: containers that had children and have none now, or never had any
   * for longer than `maxNeverUsedMs` (0: for ever), and TTL nodes without children that nobody changed for that long.
   */
  reapCandidates(nowMs: number, options: { maxNeverUsedMs: number }): string[] {
    const nodes = this.#nodes;
    const { maxNeverUsedMs } = options;
    const paths: string[] = [];
    for (const id of this.containers) {
      if (nodes.numChildren(id) > 0) continue;
      const neverUsedTooLong = maxNeverUsedMs > 0 && nowMs - nodes.mtime(id) > maxNeverUsedMs;
      if (nodes.cversion(id) > 0 || neverUsedTooLong) paths.push(nodes.path(id));
    }
    for (const id of this.ttls) {
      if (nodes.numChildren(id) > 0) continue;
      const ttlMs = ownerTtlMs(nodes.owner(id));
      if (ttlMs > 0 && nowMs - nodes.mtime(id) > ttlMs) paths.push(nodes.path(id));
    }
    return paths;
  }

  #addEphemeral(id: NodeId): void {
    const sessionId = this.#nodes.owner(id);
    let owned = this.#bySession.get(sessionId);
    if (owned === undefined) {
      owned = { sessionId, nodes: new Set(), pathBytes: 0 };
      this.#bySession.set(sessionId, owned);
    }
    owned.nodes.add(id);
    owned.pathBytes += writtenPathBytes(this.#nodes.pathLength(id));
    this.#ephemeralCount++;
  }

  #removeEphemeral(id: NodeId): void {
    let owned = this.#lastLoser;
    if (!owned.nodes.delete(id)) {
      owned = this.#ephemeralsOf(this.#nodes.owner(id));
      if (!owned.nodes.delete(id)) return;
      this.#lastLoser = owned;
    }
    owned.pathBytes -= writtenPathBytes(this.#nodes.pathLength(id));
    this.#ephemeralCount--;
    if (owned.nodes.size > 0) return;
    this.#bySession.delete(owned.sessionId);
    this.#lastLoser = NOBODYS;
  }
}
