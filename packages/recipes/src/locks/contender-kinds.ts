/** Recognizes the nodes of every recipe that has holders, in any format, by the names that the recipes themselves define. */
import { MEMBER_NAMES } from "../barriers/double-barrier.ts";
import { LATCH } from "../leadership/leader-latch.ts";
import { SELECTOR } from "../leadership/leader-selector.ts";
import { type Member, type NodeNameFormat, NodeNames, type RecipeNames } from "../locking/index.ts";
import { parseAnyEntry } from "../queues/entry-names.ts";
import { MUTEX_NAMES } from "./mutex.ts";
import { READ_WRITE_NAMES } from "./read-write-lock.ts";
import { LEASE_NAMES } from "./semaphore.ts";

/** "job" is a queue item that a consumer has taken. "unknown" is a sequential node that no recipe of ours has named. */
export type ContenderKind = "exclusive" | "shared" | "candidate" | "lease" | "member" | "job" | "unknown";

function inEachFormat<Kind extends string>(recipe: RecipeNames<Kind>): NodeNames<Kind>[] {
  return Object.keys(recipe).map((format) => new NodeNames(recipe, format as NodeNameFormat));
}

const labelled = (text: string) => ({ curator: { candidate: `${SELECTOR.label}${text}` } });

/** The first match wins. */
const RECIPES: readonly { names: readonly NodeNames<string>[]; kindOf(kind: string): ContenderKind }[] = [
  {
    names: [LATCH.names, ...Object.values(SELECTOR.names).map(({ candidate }) => labelled(candidate))].flatMap(
      inEachFormat,
    ),
    kindOf: () => "candidate",
  },
  { names: inEachFormat(MUTEX_NAMES), kindOf: () => "exclusive" },
  { names: inEachFormat(READ_WRITE_NAMES), kindOf: (kind) => (kind === "read" ? "shared" : "exclusive") },
  { names: inEachFormat(LEASE_NAMES), kindOf: () => "lease" },
  { names: [MEMBER_NAMES], kindOf: () => "member" },
  { names: inEachFormat({ curator: { unknown: "-" } }), kindOf: () => "unknown" },
];

/** Parses the name of an ephemeral node. Returns undefined if it is not that of a contender. */
export function parseContender(name: string): Member<ContenderKind> | undefined {
  const entry = parseAnyEntry(name);
  if (entry !== undefined) return { name, kind: "job", sequence: entry.sequence };
  for (const { names, kindOf } of RECIPES) {
    for (const format of names) {
      const member = format.parse(name);
      if (member !== undefined) return { ...member, kind: kindOf(member.kind) };
    }
  }
  return undefined;
}
