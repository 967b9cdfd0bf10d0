import type { OwnerRules } from "@vivarium/core/protocol";
import type { Crc32 } from "../digest/crc32.ts";
import { NodeDigests } from "../digest/node-digests.ts";
import { ChildIndex } from "./child-index.ts";
import { HighCounters } from "./high-counters.ts";
import { NodeCells } from "./node-cells.ts";
import { NodeExtras } from "./node-extras.ts";
import { NodeLinks } from "./node-links.ts";
import { NodeMemory, ROOT } from "./node-memory.ts";
import { hasSamePath, isAt } from "./node-path.ts";
import { NodeStore } from "./node-store.ts";
import { PathIndex } from "./path-index.ts";

export interface NodeOptions {
  rules: OwnerRules;
  /** Whether node digests and their sum are computed. */
  digest: boolean;
  crc32?: Crc32 | undefined;
  /** A secret random integer that prevents hash flooding with chosen paths. */
  hashSeed?: number | undefined;
  /** Whether the children of large parents are kept sorted. Default: false. */
  indexesChildren?: boolean | undefined;
}

/** Creates and connects the components of the node storage, which all code that changes nodes shares. */
export class NodeParts {
  readonly memory = new NodeMemory();
  readonly index: PathIndex;
  readonly childIndex: ChildIndex;
  readonly digests: NodeDigests;
  readonly extras: NodeExtras;
  readonly links: NodeLinks;
  readonly cells: NodeCells;
  readonly nodes: NodeStore;
  readonly highCounters: HighCounters;

  constructor(options: NodeOptions) {
    const { memory } = this;
    const matcher = {
      isAt: (id: number, bytes: Uint8Array, start: number, end: number) => isAt(memory, id, bytes, start, end),
      hasSamePath: (id: number, other: number) => hasSamePath(memory, id, other),
    };
    this.index = new PathIndex(matcher, options.hashSeed);
    this.childIndex = new ChildIndex(memory, options.indexesChildren ?? false);
    this.digests = new NodeDigests(memory, options);
    this.extras = new NodeExtras(memory, this.digests, options.rules);
    this.links = new NodeLinks(memory, this.extras);
    this.cells = new NodeCells(memory, this.links);
    this.nodes = new NodeStore(this);
    this.highCounters = new HighCounters(this.nodes);
    this.extras.ensure(ROOT);
    this.digests.update(ROOT);
  }
}
