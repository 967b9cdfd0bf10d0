/**
 * The nodes that somebody will delete one day: ephemerals by the session that owns them, containers and TTL nodes for
 * the reaper. @see ContainerManager
 */

import { broken } from "@vivarium/core/base";
import { ownerTtlMs } from "@vivarium/core/protocol";
import { NodeList } from "./node-list.ts";
import type { NodeMemory } from "./node-memory.ts";
import { Kind } from "./node-record.ts";
import type { NodeId, NodeStore } from "./node-store.ts";

/** The ephemerals of one session. */
interface Ephemerals {
  readonly sessionId: bigint;
  readonly nodes: NodeList;
  /** What their paths take in the transaction that ends the session. */
  pathBytes: number;
}

/** The reaper is given paths of no more letters at a time; the others wait for its next round. */
const REAPED_LETTERS = 4 << 20;

/** What a path takes in a transaction: its UTF-8 bytes and their length. */
export function writtenPathBytes(pathLength: number): number {
  return 4 + pathLength;
}

export class OwnedNodes {
  readonly containers: NodeList;
  readonly ttls: NodeList;
  readonly #nodes: NodeStore;
  readonly #bySession = new Map<bigint, Ephemerals>();
  readonly #memory: NodeMemory;
  readonly #nobodys: Ephemerals;
  #ephemeralCount = 0;

  constructor({ nodes, memory }: { nodes: NodeStore; memory: NodeMemory }) {
    this.#memory = memory;
    this.containers = new NodeList(memory);
    this.ttls = new NodeList(memory);
    this.#nobodys = { sessionId: 0n, nodes: new NodeList(memory), pathBytes: 0 };
    this.#nodes = nodes;
  }

  get ephemeralCount(): number {
    return this.#ephemeralCount;
  }

  /** Sessions that own at least one node. */
  sessions(): Iterable<bigint> {
    return this.#bySession.keys();
  }

  ephemerals(sessionId: bigint): NodeList {
    return this.#ephemeralsOf(sessionId).nodes;
  }

  /** Bytes that the paths of a session's ephemerals will take in the transaction that ends it. */
  ephemeralPathBytes(sessionId: bigint): number {
    return this.#ephemeralsOf(sessionId).pathBytes;
  }

  #ephemeralsOf(sessionId: bigint): Ephemerals {
    return this.#bySession.get(sessionId) ?? this.#nobodys;
  }

  /** After a node got its owner. */
  added(id: NodeId): void {
    switch (this.#nodes.kind(id)) {
      case Kind.ephemeral:
        this.#addEphemeral(id);
        break;
      case Kind.container:
        this.containers.add(id);
        break;
      case Kind.ttl:
        this.ttls.add(id);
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
        break;
      case Kind.ttl:
        this.ttls.delete(id);
        break;
    }
  }

  /**
   * Paths of the nodes that have outlived their use: containers that had children and have none now, or never had any
   * for longer than `maxNeverUsedMs` (0: for ever), and TTL nodes without children that nobody changed for that long.
   */
  reapCandidates(nowMs: number, options: { maxNeverUsedMs: number }): string[] {
    const paths: string[] = [];
    let letters = 0;
    for (const id of this.#outlived(nowMs, options.maxNeverUsedMs)) {
      const path = this.#nodes.path(id);
      paths.push(path);
      letters += path.length;
      if (letters > REAPED_LETTERS) break;
    }
    return paths;
  }

  *#outlived(nowMs: number, maxNeverUsedMs: number): Iterable<NodeId> {
    const nodes = this.#nodes;
    for (const id of this.containers) {
      if (nodes.numChildren(id) > 0) continue;
      const neverUsedTooLong = maxNeverUsedMs > 0 && nowMs - nodes.mtime(id) > maxNeverUsedMs;
      if (nodes.cversion(id) > 0 || neverUsedTooLong) yield id;
    }
    for (const id of this.ttls) {
      if (nodes.numChildren(id) > 0) continue;
      const ttlMs = ownerTtlMs(nodes.owner(id));
      if (ttlMs > 0 && nowMs - nodes.mtime(id) > ttlMs) yield id;
    }
  }

  #addEphemeral(id: NodeId): void {
    const sessionId = this.#nodes.owner(id);
    let owned = this.#bySession.get(sessionId);
    if (owned === undefined) {
      owned = { sessionId, nodes: new NodeList(this.#memory), pathBytes: 0 };
      this.#bySession.set(sessionId, owned);
    }
    owned.nodes.add(id);
    owned.pathBytes += writtenPathBytes(this.#nodes.pathLength(id));
    this.#ephemeralCount++;
  }

  #removeEphemeral(id: NodeId): void {
    const owned = this.#bySession.get(this.#nodes.owner(id)) ?? broken("an ephemeral is listed under its session");
    owned.nodes.delete(id);
    owned.pathBytes -= writtenPathBytes(this.#nodes.pathLength(id));
    this.#ephemeralCount--;
    if (owned.nodes.size === 0) this.#bySession.delete(owned.sessionId);
  }
}
