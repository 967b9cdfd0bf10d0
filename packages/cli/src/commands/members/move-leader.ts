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
import { ChangeRefusedError, changeFor, makeChange, type QueriedEnsemble, RETRY_MS } from "./member-changes.ts";

/**
 * Transfers leadership to another server.
 *
 * A Vivarium leader accepts a `reconfig` that only names its successor: all members keep their votes, and no election
 * is needed. Apache ZooKeeper has no such request. Its leader is briefly demoted instead, and picks the successor
 * itself.
 *
 * @param to the new leader; undefined picks the follower with the lowest lag, then the lowest latency
 * @returns the ID of the new leader
 * @throws ChangeRefusedError if there is no leader, or a different server ends up as leader; RequestError
 */
export async function moveLeader(zk: ZooKeeper, view: QueriedEnsemble, to: number | undefined): Promise<number> {
  const { config } = view;
  const leader = view.servers.find(({ state }) => state === "leader")?.id;
  if (config === undefined || leader === undefined || leader === null) {
    throw new ChangeRefusedError("No server reports being the leader. Run vivarium member list to check the servers.");
  }
  const next = successorIn(view.servers, to);
  let isNative = await requestTransfer(zk, next, config);
  if (!isNative) await demoteAndPromote(zk, view, config, leader);
  let newLeader = await nextLeader(config, view, isNative ? leader : undefined);
  // The new leader may be a Vivarium server, which supports a direct transfer.
  if (!isNative && to !== undefined && newLeader !== to) {
    isNative = await requestTransfer(zk, to, await zk.getConfig());
    if (isNative) newLeader = await nextLeader(config, view, newLeader);
  }
  if (newLeader === leader)
    throw new ChangeRefusedError(
      `Server ${leader} is still the leader, because it lost contact with server ${next} during the transfer. Try again.`,
    );
  if (to === undefined || newLeader === to) return newLeader;
  const reason = isNative
    ? "which did not take over in time. Try again"
    : "because an Apache ZooKeeper leader picks its own successor";
  throw new ChangeRefusedError(`Server ${newLeader} became the leader instead of server ${to}, ${reason}.`);
}

/**
 * Picks the next leader.
 * @throws ChangeRefusedError if `to` cannot lead, or there is no candidate
 */
function successorIn(servers: readonly ServerView[], to: number | undefined): number {
  const [best] = servers
    .filter(({ id, state, role }) => state === "follower" && role === Role.participant && (to ?? id) === id)
    .sort((a, b) => (a.lag ?? 0) - (b.lag ?? 0) || (a.responseTimeMs ?? 0) - (b.responseTimeMs ?? 0));
  if (best !== undefined && best.id !== null) return best.id;
  if (to === undefined)
    throw new ChangeRefusedError("No other voting member is serving, so leadership cannot be transferred.");
  const target = servers.find(({ id }) => id === to);
  if (target === undefined) throw new ChangeRefusedError(`Server ${to} is not a member.`);
  if (target.state === "leader") throw new ChangeRefusedError(`Server ${to} is already the leader.`);
  throw new ChangeRefusedError(
    target.role === Role.participant
      ? `Server ${to} cannot take over: ${target.problem ?? target.state}.`
      : `Server ${to} is an observer. Promote it first: vivarium member promote ${to}.`,
  );
}

/** Requests a direct transfer. Returns false if the leader does not support it. */
async function requestTransfer(zk: ZooKeeper, leader: number, { version }: EnsembleConfig): Promise<boolean> {
  try {
    await zk.reconfig({ leader, fromConfig: version });
    return true;
  } catch (error) {
    if (error instanceof BadArgumentsError || error instanceof MarshallingError) return false;
    // A leader that steps down closes its client connections, possibly before it has responded.
    if (error instanceof RequestError && error.mayHaveHappened && (await zk.getConfig()).version > version) return true;
    throw error;
  }
}

async function demoteAndPromote(
  zk: ZooKeeper,
  { queryOptions }: QueriedEnsemble,
  config: EnsembleConfig,
  id: number,
): Promise<void> {
  const demotedConfig = await makeChange(zk, changeFor({ action: "demote", id }, config), config);
  const deadlineMs = performance.now() + queryOptions.timeoutMs;
  for (;;) {
    try {
      await makeChange(zk, changeFor({ action: "promote", id }, demotedConfig), demotedConfig);
      return;
    } catch (error) {
      if (!isTransient(error) || performance.now() > deadlineMs) {
        const reason = (error as Error).message;
        throw new ChangeRefusedError(
          `Leadership has moved, but server ${id} is still an observer: ${reason}. Run: vivarium member promote ${id}.`,
        );
      }
      await wait(RETRY_MS);
    }
  }
}

const isTransient = (error: unknown): boolean =>
  [NewConfigNoQuorumError, ReconfigInProgressError, ConnectionLossError].some((kind) => error instanceof kind);

/** Waits for a leader other than `before`. On timeout it returns the current leader, or throws if there is none. */
async function nextLeader(
  { members }: EnsembleConfig,
  { queryOptions }: QueriedEnsemble,
  before?: number,
): Promise<number> {
  const deadlineMs = performance.now() + queryOptions.timeoutMs;
  for (;;) {
    const leader = (await viewMembers(members, queryOptions)).find(({ state }) => state === "leader")?.id ?? undefined;
    if (leader !== undefined && leader !== before) return leader;
    if (performance.now() > deadlineMs) {
      if (leader !== undefined) return leader;
      throw new ChangeRefusedError("No leader has been elected yet. Run vivarium member list to check the servers.");
    }
    await wait(RETRY_MS);
  }
}
