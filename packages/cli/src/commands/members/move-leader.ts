import { setTimeout as wait } from "node:timers/promises";
import {
  BadArgumentsError,
  ConnectionLossError,
  type EnsembleConfig,
  MarshallingError,
  NewConfigNoQuorumError,
  ReconfigInProgressError,
  RequestError,
  type ZooKeeper,
} from "@vivarium/client";
import { viewMembers } from "@vivarium/client/internal";
import { Role } from "@vivarium/core/protocol";
import {
  ChangeRefusedError,
  changeFor,
  makeChange,
  type QueriedEnsemble,
  RETRY_MS,
  waitUntilServing,
} from "./member-changes.ts";

/**
 * Transfers leadership to another server.
 *
 * A Vivarium leader accepts a `reconfig` that only names its successor: all members keep their votes, and no election
 * is needed. Apache ZooKeeper has no such request. Its leader is briefly demoted instead, and picks the successor
 * itself. A transfer to an Apache server also demotes the leader, because Apache ignores the successor in a
 * reconfiguration that changes no member (QuorumPeer.processReconfig).
 *
 * @param to the new leader; undefined picks the follower with the lowest lag, then the lowest latency, and
 *   prefers Vivarium servers
 * @returns the ID of the new leader
 * @throws ChangeRefusedError if there is no leader, or a different server ends up as leader; RequestError
 */
export async function moveLeader(zk: ZooKeeper, view: QueriedEnsemble, to: number | undefined): Promise<number> {
  const { config } = view;
  const leader = view.servers.find(({ state }) => state === "leader")?.id;
  if (config === undefined || leader === undefined || leader === null) {
    throw new ChangeRefusedError("No server reports being the leader. Run vivarium member list to check the servers.");
  }
  const next = successorIn(view, to);
  let previousLeader = leader;
  let newLeader = await transfer(zk, view, config, { leader, next });
  // If Apache has picked a Vivarium server, that one can pass leadership on.
  if (to !== undefined && newLeader !== to && isApache(view, leader) && !isApache(view, newLeader)) {
    await waitUntilServing(config, view);
    previousLeader = newLeader;
    newLeader = await transfer(zk, view, await zk.getConfig(), { leader: newLeader, next });
  }
  if (newLeader === leader)
    throw new ChangeRefusedError(
      `Server ${leader} is still the leader, because it lost contact with server ${next} during the transfer. Try again.`,
    );
  if (to === undefined || newLeader === to) return newLeader;
  const advice = isApache(view, previousLeader) ? "An Apache ZooKeeper leader picks its own successor." : "Try again.";
  throw new ChangeRefusedError(`Server ${newLeader} became the leader instead of server ${to}. ${advice}`);
}

const isApache = ({ servers }: QueriedEnsemble, serverId: number | null): boolean =>
  servers.some(({ id, version }) => id === serverId && version !== null && !version.includes("vivarium"));

/** Makes one attempt to transfer leadership, and returns the ID of the server that leads afterwards. */
async function transfer(
  zk: ZooKeeper,
  view: QueriedEnsemble,
  config: EnsembleConfig,
  { leader, next }: { leader: number; next: number },
): Promise<number> {
  const isDirect = !isApache(view, next) && (await requestTransfer(zk, next, config));
  if (!isDirect) {
    const namesSuccessor = isApache(view, next) && !isApache(view, leader);
    const demotion = {
      ...changeFor({ action: "demote", id: leader }, config),
      ...(namesSuccessor && { leader: next }),
    };
    await promote(zk, view, await makeChange(zk, demotion, config), leader);
  }
  return nextLeader(config, view, leader);
}

/**
 * Picks the next leader.
 * @throws ChangeRefusedError if `to` cannot lead, or there is no candidate
 */
function successorIn(view: QueriedEnsemble, to: number | undefined): number {
  const { servers } = view;
  const candidates = servers
    .filter(({ id, state, role }) => state === "follower" && role === Role.participant && (to ?? id) === id)
    .sort((a, b) => (a.lag ?? 0) - (b.lag ?? 0) || (a.responseTimeMs ?? 0) - (b.responseTimeMs ?? 0));
  const best = candidates.find(({ id }) => !isApache(view, id)) ?? candidates[0];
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

/** Makes the demoted leader a voter again. */
async function promote(
  zk: ZooKeeper,
  { queryOptions }: QueriedEnsemble,
  demotedConfig: EnsembleConfig,
  id: number,
): Promise<void> {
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

/**
 * Waits until another server leads and `before` has stepped down, which can take a tick longer. On timeout it returns
 * the current leader, or throws if there is none.
 */
async function nextLeader(
  { members }: EnsembleConfig,
  { queryOptions }: QueriedEnsemble,
  before: number,
): Promise<number> {
  const deadlineMs = performance.now() + queryOptions.timeoutMs;
  for (;;) {
    const leaders = (await viewMembers(members, queryOptions)).filter(({ state }) => state === "leader");
    const leader = (leaders.find(({ id }) => id !== before) ?? leaders[0])?.id ?? undefined;
    if (leader !== undefined && leader !== before && leaders.length === 1) return leader;
    if (performance.now() > deadlineMs) {
      if (leader !== undefined) return leader;
      throw new ChangeRefusedError("No leader has been elected yet. Run vivarium member list to check the servers.");
    }
    await wait(RETRY_MS);
  }
}
