import type { Responses } from "@vivarium/gateway/responses";

type Member = Pick<Responses["ensemble"]["servers"][number], "id" | "state">;

/**
 * Describes the membership and state changes between two polls. Returns nothing if a server ID is unknown, as it is
 * if the gateway does not know the membership.
 */
export function changesBetween(before: readonly Member[], after: readonly Member[]): string[] {
  if (before.length === 0 || [...before, ...after].some(({ id }) => id === null)) return [];
  const removedMembers = before.filter(({ id }) => !after.some((member) => member.id === id));
  const others = after.flatMap(({ id, state }) => {
    const old = before.find((member) => member.id === id);
    if (old === undefined) return [`Server ${id} has joined.`];
    return old.state === state ? [] : [`Server ${id}: ${old.state} → ${state}.`];
  });
  return [...removedMembers.map(({ id }) => `Server ${id} has left.`), ...others];
}
