import type { Responses } from "@vivarium/gateway/responses";

type Member = Pick<Responses["ensemble"]["servers"][number], "id" | "state">;

export interface Change {
  readonly text: string;
  /** When the console saw the new state. */
  readonly atMs: number;
  /** When the console last saw the old state. It is set only after a gap, in which anything may have happened. */
  readonly sinceMs?: number;
}

/** The differences between successive polls of the ensemble. */
export interface ChangeLog {
  /** The latest poll that named the members. */
  readonly last?: { readonly members: readonly Member[]; readonly atMs: number };
  /** Whether the console has stopped watching since that poll. */
  readonly wasInterrupted?: boolean;
  /** Newest first. */
  readonly changes: readonly Change[];
}

const MAX_CHANGES = 10;
/** A longer time between two polls is a gap, as during an outage. */
const MAX_INTERVAL_MS = 3500;

/** Adds a poll to the log. A poll with an unknown server ID is skipped, because the gateway did not know the membership. */
export function withPoll(log: ChangeLog, members: readonly Member[], atMs: number): ChangeLog {
  if (members.length === 0 || members.some(({ id }) => id === null)) return { ...log, wasInterrupted: true };
  const { last = { members, atMs }, wasInterrupted = false } = log;
  const hasGap = wasInterrupted || atMs - last.atMs > MAX_INTERVAL_MS;
  const added = differences(last.members, members, hasGap).map((text) => ({
    text,
    atMs,
    ...(hasGap && { sinceMs: last.atMs }),
  }));
  return { last: { members, atMs }, changes: [...added, ...log.changes].slice(0, MAX_CHANGES) };
}

function differences(before: readonly Member[], after: readonly Member[], hasGap: boolean): string[] {
  const removedMembers = before.filter(({ id }) => !after.some((member) => member.id === id));
  const others = after.flatMap(({ id, state }) => {
    const old = before.find((member) => member.id === id);
    if (old === undefined) return [`Server ${id} has joined.`];
    if (old.state === state) return [];
    return hasGap
      ? [`Server ${id}: ${old.state} before, ${state} after. The console did not see how this happened.`]
      : [`Server ${id}: ${old.state} → ${state}.`];
  });
  return [...removedMembers.map(({ id }) => `Server ${id} has left.`), ...others];
}
