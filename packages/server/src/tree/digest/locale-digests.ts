import { utf8Read } from "@vivarium/core/jute";
import { digestToBigInt, type TxnDigest } from "@vivarium/core/protocol";
import { NONE, type NodeId, type NodeMemory, ROOT } from "../store/node-memory.ts";
import { copyPath, pathLength } from "../store/node-path.ts";
import * as at from "../store/node-record.ts";

const LAST_ASCII = 0x7f;
const LAST_LATIN_1 = 0xff;
const QUESTION_MARK = 0x3f;

/** How the digests in a single-byte charset differ from those in UTF-8. */
class CharsetDifferences {
  sum = 0n;
  readonly #lastCodePoint: number;
  /** Indexed by NodeId. It stays empty while all paths are ASCII. */
  #byNode = new Float64Array(0);

  constructor(lastCodePoint: number) {
    this.#lastCodePoint = lastCodePoint;
  }

  encode(path: string): Uint8Array {
    return Uint8Array.from(path, (character) => {
      const code = character.charCodeAt(0);
      return code > this.#lastCodePoint ? QUESTION_MARK : code;
    });
  }

  get(id: NodeId): number {
    return id < this.#byNode.length ? (this.#byNode[id] as number) : 0;
  }

  set(id: NodeId, difference: number): void {
    const change = difference - this.get(id);
    if (change === 0) return;
    if (id >= this.#byNode.length) {
      const grown = new Float64Array(2 * id);
      grown.set(this.#byNode);
      this.#byNode = grown;
    }
    this.#byNode[id] = difference;
    this.sum += BigInt(change);
  }
}

/** The part of the node store that {@link LocaleDigests} reads. */
export interface DigestedNodes {
  readonly treeDigest: { toBigInt(): bigint };
  nextInSubtree(id: NodeId, top: NodeId): NodeId;
}

/**
 * The digests that Apache ZooKeeper computes for this tree without a UTF-8 locale. It hashes paths in the JVM's default
 * charset, which follows the locale before Java 18, and a character that the charset lacks becomes "?". ASCII and
 * ISO 8859-1 are covered.
 *
 * Nothing is computed before the first call of {@link matches}, which visits every node.
 */
export class LocaleDigests {
  readonly #ascii = new CharsetDifferences(LAST_ASCII);
  readonly #charsets = [this.#ascii, new CharsetDifferences(LAST_LATIN_1)];
  readonly #memory: NodeMemory;
  readonly #digestOf: (id: NodeId, path: Uint8Array) => number;
  #isTracking = false;

  /** @param digestOf returns a node's contribution to the tree digest if its path is encoded as given */
  constructor(memory: NodeMemory, digestOf: (id: NodeId, path: Uint8Array) => number) {
    this.#memory = memory;
    this.#digestOf = digestOf;
  }

  /** Whether the tree has this digest in one of the charsets. */
  matches(nodes: DigestedNodes, digest: TxnDigest): boolean {
    if (!this.#isTracking) {
      this.#isTracking = true;
      for (let id = ROOT; id !== NONE; id = nodes.nextInSubtree(id, ROOT)) this.changed(id);
    }
    const difference = digestToBigInt(digest) - nodes.treeDigest.toBigInt();
    return this.#charsets.some(({ sum }) => sum === difference);
  }

  /** Call after a node is created or changed. */
  changed(id: NodeId): void {
    if (!this.#isTracking || this.#hasAsciiPath(id)) return;
    const bytes = new Uint8Array(pathLength(this.#memory, id));
    copyPath(this.#memory, id, bytes, 0);
    const path = utf8Read(bytes, 0, bytes.length);
    const inUtf8 = this.#digestOf(id, bytes);
    for (const charset of this.#charsets) charset.set(id, this.#digestOf(id, charset.encode(path)) - inUtf8);
  }

  removed(id: NodeId): void {
    if (!this.#isTracking) return;
    for (const charset of this.#charsets) charset.set(id, 0);
  }

  #hasAsciiPath(id: NodeId): boolean {
    if (id === ROOT) return true;
    const { records, slab } = this.#memory;
    if (this.#ascii.get(records.int(id, at.PARENT)) !== 0) return false;
    const nameLength = this.#memory.locate(id);
    for (let i = 0; i < nameLength; i++) if ((slab.memory.bytes[slab.at + i] as number) > LAST_ASCII) return false;
    return true;
  }
}
