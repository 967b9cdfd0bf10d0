import { hash } from "../core/hash.ts";

/**
 * Returns the items assigned to `memberName`, using rendezvous hashing with bounded loads. All members compute the same
 * assignment independently, and few items move when the membership changes. No member gets more than the average,
 * rounded up.
 * @see https://en.wikipedia.org/wiki/Rendezvous_hashing
 */
export function assignedItems(memberName: string, members: readonly string[], items: readonly string[]): Set<string> {
  const assigned = new Set<string>();
  const limit = Math.ceil(items.length / members.length);
  const loads = new Map(members.map((member) => [member, 0]));
  for (const item of [...new Set(items)].sort()) {
    let best: string | undefined;
    let highest = -1;
    for (const [member, load] of loads) {
      const weight = load < limit ? hash(`${member}\0${item}`) : -1;
      if (weight > highest || (weight === highest && best !== undefined && member < best)) {
        best = member;
        highest = weight;
      }
    }
    if (best === undefined) continue;
    loads.set(best, (loads.get(best) ?? 0) + 1);
    if (best === memberName) assigned.add(item);
  }
  return assigned;
}
