/** Nodes that will not fit any more into what servers and clients take at once, and ephemeral nodes that nobody owns. */
import { baseName, parentPath } from "@vivarium/core/protocol";
import { bytesText, type Finding, plural } from "./finding.ts";

/** What is written for each name in a list of children, besides the name. */
const NAME_BYTES = 4;
/** The default of `jute.maxbuffer`, which clients have too. */
const MAX_BUFFER_BYTES = 0xfffff;
/** From here on there is still time. */
const NEAR = 0.7;

export interface SurveyedNode {
  readonly path: string;
  readonly dataBytes: number;
  /** Where they are known at once; otherwise each counts when it is added itself. */
  readonly children?: readonly string[];
}

export class TreeSurvey {
  readonly #maxBufferBytes: number;
  /** What the names below a node take, in bytes, and how many they are. */
  readonly #parents = new Map<string, { count: number; sizeBytes: number }>();
  readonly #large: SurveyedNode[] = [];

  constructor(maxBufferBytes = MAX_BUFFER_BYTES) {
    this.#maxBufferBytes = maxBufferBytes;
  }

  add(node: SurveyedNode): void {
    const { path, dataBytes, children } = node;
    if (dataBytes >= NEAR * this.#maxBufferBytes) this.#large.push(node);
    if (children !== undefined) for (const name of children) this.#addChild(path, name);
    else if (path !== "/") this.#addChild(parentPath(path) || "/", baseName(path));
  }

  #addChild(parent: string, name: string): void {
    const sum = this.#parents.get(parent) ?? { count: 0, sizeBytes: 0 };
    sum.count++;
    sum.sizeBytes += NAME_BYTES + Buffer.byteLength(name);
    this.#parents.set(parent, sum);
  }

  findings(): Finding[] {
    const limit = `jute.maxbuffer is ${bytesText(this.#maxBufferBytes)} unless server and clients say otherwise.`;
    const crowded = [...this.#parents].filter(([, { sizeBytes }]) => sizeBytes >= NEAR * this.#maxBufferBytes);
    return [
      ...crowded.map(([path, { count, sizeBytes }]): Finding => {
        const isOver = sizeBytes >= this.#maxBufferBytes;
        return {
          kind: "many-children",
          severity: isOver ? "error" : "warning",
          where: path,
          cause: isOver
            ? "It has so many children that clients cannot list them."
            : "It has nearly so many children that clients cannot list them.",
          evidence: [`${plural(count, "child", "children")}, whose names take ${bytesText(sizeBytes)}.`, limit],
          remedy:
            "Spread them over several parents, and find out who should have deleted them. To delete them by force, raise jute.maxbuffer for one client.",
        };
      }),
      ...this.#large.map(({ path, dataBytes }): Finding => {
        return {
          kind: "large-node",
          severity: "warning",
          where: path,
          cause: "Its data is nearly as large as a packet may be. Every reader and every server carries that much.",
          evidence: [`${bytesText(dataBytes)} of data.`, limit],
          remedy: "Keep the data elsewhere, and in the node only where that is.",
        };
      }),
    ];
  }
}

/** @param owners paths by session, in hexadecimal */
export function stuckEphemerals(
  where: string,
  owners: ReadonlyMap<string, readonly string[]>,
  alive: ReadonlySet<string>,
): Finding[] {
  const stuck = [...owners].filter(([owner]) => !alive.has(owner));
  if (stuck.length === 0) return [];
  return [
    {
      kind: "stuck-ephemerals",
      severity: "error",
      where,
      cause: "There are ephemeral nodes of sessions that are over. Nobody will delete them.",
      evidence: stuck.slice(0, 10).map(([owner, paths]) => `Session 0x${owner}: ${paths.slice(0, 5).join(", ")}`),
      remedy: "Delete the nodes. Their owners have gone, so locks and registrations that they stand for are void.",
    },
  ];
}
