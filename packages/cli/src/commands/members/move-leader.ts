/**
 * Another server leads from now on. A leader of ours is asked for that by a `reconfig` that names the next one and changes
 * nothing else: all members keep their votes, and nobody needs an election. Apache's know no such request. There the leader
 * gives its vote away for a moment, and names whom it likes.
 */
import { setTimeout as wait } from "node:timers/promises";
import {
  BadArgumentsError,
  ConnectionLossError,
  type EnsembleConfig,
  MarshallingError,
  NewConfigNoQuorumError,
  ReconfigInProgressError,
  RequestError,
  type ServerView,
  viewMembers,
  type ZooKeeper,
} from "@vivarium/client";
import { Role } from "@vivarium/core/protocol";
import { type AskedEnsemble, ChangeRefused, changeFor, makeChange, RETRY_MS } from "./member-changes.ts";

/**
 * @param to who is to lead; undefined for whoever lags least and answers fastest
 * @returns the id of the new leader
 * @throws ChangeRefused when nobody leads, or another one does in the end; RequestError
 */
export async function moveLeader(zk: ZooKeeper, view: AskedEnsemble, to: number | undefined): Promise<number> {
  const { config } = view;
  const leader = view.servers.find(({ state }) => state === "leader")?.id;
  if (config === undefined || leader === undefined || leader === null) {
    throw new ChangeRefused("No server says that it leads. vivarium member list shows how they are.");
  }
  const next = successorIn(view.servers, to);
  const isNative = await handOver(zk, next, config);
  if (!isNative) await withoutItsVote(zk, view, config, leader);
  let now = await nextLeader(config, view, isNative ? leader : undefined);
  // One of ours may lead now, and can be asked.
  if (!isNative && to !== undefined && now !== to && (await handOver(zk, to, await zk.getConfig()))) {
    now = await nextLeader(config, view, now);
  }
  if (now === leader)
    throw new ChangeRefused(`Server ${leader} still leads: it lost ${next} at that moment. Try again.`);
  if (to === undefined || now === to) return now;
  throw new ChangeRefused(
    `Server ${now} leads now, and not ${to}: Apache ZooKeeper's leaders choose their successors themselves.`,
  );
}

/** @throws ChangeRefused when it cannot lead, or nobody else can */
function successorIn(servers: readonly ServerView[], to: number | undefined): number {
  const [best] = servers
    .filter(({ id, state, role }) => state === "follower" && role === Role.participant && (to ?? id) === id)
    .sort((a, b) => (a.lag ?? 0) - (b.lag ?? 0) || (a.answerMs ?? 0) - (b.answerMs ?? 0));
  if (best !== undefined && best.id !== null) return best.id;
  if (to === undefined) throw new ChangeRefused("No other server with a vote serves, so none can take over.");
  const named = servers.find(({ id }) => id === to);
  if (named === undefined) throw new ChangeRefused(`There is no server ${to}.`);
  if (named.state === "leader") throw new ChangeRefused(`Server ${to} leads already.`);
  throw new ChangeRefused(
    named.role === Role.participant
      ? `Server ${to} cannot take over: ${named.problem ?? named.state}.`
      : `Server ${to} has no vote. Give it one first: vivarium member promote ${to}.`,
  );
}

/** @returns false when the leader does not know such a request. */
async function handOver(zk: ZooKeeper, leader: number, { version }: EnsembleConfig): Promise<boolean> {
  try {
    await zk.reconfig({ leader, fromConfig: version });
    return true;
  } catch (error) {
    if (error instanceof BadArgumentsError || error instanceof MarshallingError) return false;
    // A leader that makes way lets its clients go, perhaps before they have their answer.
    if (error instanceof RequestError && error.mayHaveHappened && (await zk.getConfig()).version > version) return true;
    throw error;
  }
}

async function withoutItsVote(
  zk: ZooKeeper,
  { asking }: AskedEnsemble,
  config: EnsembleConfig,
  id: number,
): Promise<void> {
  const without = await makeChange(zk, changeFor({ action: "demote", id }, config), config);
  const deadlineMs = performance.now() + asking.timeoutMs;
  for (;;) {
    try {
      await makeChange(zk, changeFor({ action: "promote", id }, without), without);
      return;
    } catch (error) {
      if (!passes(error) || performance.now() > deadlineMs) {
        const reason = (error as Error).message;
        throw new ChangeRefused(
          `Another server leads, but ${id} did not get its vote back: ${reason}. Write: vivarium member promote ${id}.`,
        );
      }
      await wait(RETRY_MS);
    }
  }
}

const passes = (error: unknown): boolean =>
  [NewConfigNoQuorumError, ReconfigInProgressError, ConnectionLossError].some((kind) => error instanceof kind);

/** Waits for somebody who leads, for a moment for another than `before`, and not for ever. */
async function nextLeader({ members }: EnsembleConfig, { asking }: AskedEnsemble, before?: number): Promise<number> {
  const deadlineMs = performance.now() + asking.timeoutMs;
  for (;;) {
    const leader = (await viewMembers(members, asking)).find(({ state }) => state === "leader")?.id ?? undefined;
    if (leader !== undefined && leader !== before) return leader;
    if (performance.now() > deadlineMs) {
      if (leader !== undefined) return leader;
      throw new ChangeRefused("Nobody leads yet. vivarium member list shows how they are.");
    }
    await wait(RETRY_MS);
  }
}
