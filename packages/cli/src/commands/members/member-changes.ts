/**
 * One change of an ensemble's members: from what the user wishes to what `reconfig` takes, with a look ahead at who could
 * still decide after it. The servers judge it too, but only by whether a majority is there at this moment.
 */
import { setTimeout as wait } from "node:timers/promises";
import {
  type EnsembleConfig,
  type EnsembleMember,
  type EnsembleView,
  RequestError,
  type ServerView,
  type ViewOptions,
  viewMembers,
  type ZooKeeper,
} from "@vivarium/client";
import { formatServerLine, Role } from "@vivarium/core/protocol";

export type Wish =
  | { readonly action: "add"; readonly member: EnsembleMember }
  | { readonly action: "remove" | "promote" | "demote"; readonly id: number };

export interface Change {
  readonly joining: readonly EnsembleMember[];
  readonly leaving: readonly number[];
}

/** An ensemble as it was when its servers were asked, and how they were asked. */
export interface AskedEnsemble extends EnsembleView {
  readonly asking: ViewOptions & { readonly timeoutMs: number };
}

/** It cannot be done as things are. The message says what to do. */
export class ChangeRefused extends Error {
  override readonly name = "ChangeRefused";
}

export const RETRY_MS = 200;

/** As far as anybody can tell: not one whose address is unknown. */
const isDown = ({ state }: Pick<ServerView, "state">): boolean => state === "no answer" || state === "not serving";

/** @throws ChangeRefused for a member that there is not, or is already */
export function changeFor(wish: Wish, { config, members }: EnsembleConfig): Change {
  if (members.length === 0) {
    throw new ChangeRefused(
      "This server runs alone. Write standaloneEnabled=false, reconfigEnabled=true and a server line into its zoo.cfg, and it is an ensemble that can grow.",
    );
  }
  if (/^group\./m.test(config)) {
    throw new ChangeRefused(
      "Here groups of servers vote, and they are changed as a whole: vivarium shell, reconfig --file.",
    );
  }
  const id = wish.action === "add" ? wish.member.id : wish.id;
  const member = members.find((one) => one.id === id);
  if (wish.action === "add") {
    if (member === undefined) return { joining: [wish.member], leaving: [] };
    throw new ChangeRefused(`Server ${id} is a member already: ${formatServerLine(member)}.`);
  }
  if (member === undefined) {
    throw new ChangeRefused(`There is no server ${id}. The members are ${members.map((one) => one.id).join(", ")}.`);
  }
  if (wish.action === "remove") return { joining: [], leaving: [id] };
  const role = wish.action === "promote" ? Role.participant : Role.observer;
  if (member.role === role)
    throw new ChangeRefused(`Server ${id} is ${role === "observer" ? "an" : "a"} ${role} already.`);
  if (member.client === undefined) {
    const line = formatServerLine({ ...member, role });
    throw new ChangeRefused(
      `The line of server ${id} does not say where its clients are served, and a change has to. Write it once, with the right port: vivarium shell, reconfig --add 'server.${id}=${line};2181'.`,
    );
  }
  return { joining: [{ ...member, role }], leaving: [] };
}

/** The lines with which a new server copies the data and cannot start a cluster of its own. */
export function joinInstructions(joining: EnsembleMember, { members }: Pick<EnsembleConfig, "members">): string {
  const lines = [...members, { ...joining, role: Role.observer }].map(
    (one) => `server.${one.id}=${formatServerLine(one)}`,
  );
  // With a single voter, a server would otherwise take its configuration for a standalone one.
  const hasOneVoter = members.filter(({ role }) => role === Role.participant).length === 1;
  const settings = ["reconfigEnabled=true", ...(hasOneVoter ? ["standaloneEnabled=false"] : [])];
  return `Server ${joining.id} does not serve this ensemble yet. It needs a new data directory with its myid, and these lines in its zoo.cfg:

${[...settings, "joinExistingCluster=true", ...lines].map((line) => `  ${line}\n`).join("")}
`;
}

/** What is risky about it, as a sentence; undefined when no fewer servers may fail after it than before. */
export async function riskOf(change: Change, view: AskedEnsemble): Promise<string | undefined> {
  const members = view.config?.members ?? [];
  const changed = new Set([...change.leaving, ...change.joining.map(({ id }) => id)]);
  const after = [...members.filter(({ id }) => !changed.has(id)), ...change.joining];
  const strangers = change.joining.filter(({ id }) => members.every((member) => member.id !== id));
  const servers = [...view.servers, ...(await viewMembers(strangers, view.asking))];
  const down = new Set(servers.filter(isDown).map(({ id }) => id));
  const now = votesOf(members, down);
  const then = votesOf(after, down);
  if (then.spare >= now.spare || then.spare > 0) return undefined;
  const outlook =
    then.spare < 0 ? "nothing can be written until more of them do" : "if one more fails, nothing can be written";
  return `After that, ${then.up} of ${then.all} servers with a vote serve, and it takes ${then.needed}: ${outlook}.`;
}

function votesOf(members: readonly EnsembleMember[], down: ReadonlySet<number | null>) {
  const voters = members.filter(({ role }) => role === Role.participant);
  const up = voters.filter(({ id }) => !down.has(id)).length;
  const needed = Math.floor(voters.length / 2) + 1;
  return { all: voters.length, up, needed, spare: up - needed };
}

/** Only if the members are still those of `before`. @throws RequestError */
export async function makeChange(zk: ZooKeeper, change: Change, before: EnsembleConfig): Promise<EnsembleConfig> {
  const joining = change.joining.map((member) => `server.${member.id}=${formatServerLine(member)}`).join();
  try {
    return await zk.reconfig({ joining, leaving: change.leaving.join(), fromConfig: before.version });
  } catch (error) {
    if (!(error instanceof RequestError && error.mayHaveHappened)) throw error;
    // A leader that makes way lets its clients go, perhaps before they have their answer.
    const now = await zk.getConfig();
    if (now.version > before.version && isMade(change, now)) return now;
    throw error;
  }
}

const isMade = ({ joining, leaving }: Change, { members }: EnsembleConfig): boolean =>
  leaving.every((id) => members.every((member) => member.id !== id)) &&
  joining.every(({ id, role }) => members.some((member) => member.id === id && member.role === role));

/** Who gets another role or another leader serves nobody for a moment. Waits for all but those who were down before, and not for ever. */
export async function untilTheyServe({ members }: EnsembleConfig, before: AskedEnsemble): Promise<void> {
  const down = new Set(before.servers.filter(isDown).map(({ id }) => id));
  const awaited = members.filter(({ id }) => !down.has(id));
  const deadlineMs = performance.now() + before.asking.timeoutMs;
  while ((await viewMembers(awaited, before.asking)).some(isDown) && performance.now() < deadlineMs) {
    await wait(RETRY_MS);
  }
}
