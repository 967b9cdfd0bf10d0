import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_VOTE, type Notification, type QuorumExtension, ServerState } from "@vivarium/core/protocol";
import { type LeaderWait, type LearnerProgress, type LearnerWait, TermWatch } from "./term-watch.ts";
import { membershipOf } from "./testing/membership-of.ts";

const { LOOKING, FOLLOWING, LEADING, OBSERVING } = ServerState;
const SYNC_LIMIT = 5;
/** The first check that is more than syncLimit after the start. */
const TIMEOUT = 2 * SYNC_LIMIT + 1;

function says(state: ServerState, leader: number, fields: Partial<QuorumExtension> = {}, peerEpoch = 1): Notification {
  const zxid = leader === NO_VOTE ? NO_VOTE : 7;
  const extension = { capabilities: 0, ...fields };
  return { state, leader, zxid, electionEpoch: 1, peerEpoch, version: 2, config: null, extension };
}

const learns = (fields: Partial<LearnerWait> = {}): LearnerWait => ({
  role: "learner",
  masterId: 2,
  hasSentInfo: true,
  receivedBytes: 0,
  ...fields,
});

/** Server 1 leads, and server 2 is connected if `link` is given. */
const leads = (link?: Partial<LearnerProgress>, isBlockedByDisk = false): LeaderWait => ({
  role: "leader",
  isBlockedByDisk,
  learner: (id) => (id === 2 && link ? { activity: 0, isPollable: true, canComplete: true, ...link } : undefined),
});

const STALLED = says(FOLLOWING, 1, { isDiskStalled: true });

const cases: {
  title: string;
  wait(check: number): LeaderWait | LearnerWait;
  /** What servers 2 and 3 send before each check. */
  replies?: (Notification | undefined)[];
  isApache?: boolean;
  /** The check that ends the term. Default: none. */
  endsAt?: number;
}[] = [
  { title: "a learner leaves a silent leader", wait: () => learns(), endsAt: TIMEOUT },
  { title: "a learner waits for a silent Apache leader", wait: () => learns(), isApache: true },
  { title: "a learner that receives data needs no reply", wait: (check) => learns({ receivedBytes: check }) },
  { title: "a learner waits for an Apache leader that replies", wait: () => learns(), replies: [says(LEADING, 2)] },
  {
    title: "a learner leaves a leader that has lost its connection",
    wait: () => learns(),
    replies: [says(LEADING, 2, { hasLearner: false })],
    endsAt: TIMEOUT,
  },
  {
    title: "a learner keeps dialling a leader that replies",
    wait: () => learns({ hasSentInfo: false }),
    replies: [says(LEADING, 2, { hasLearner: false })],
  },
  {
    title: "a learner leaves a leader that has moved on",
    wait: () => learns(),
    replies: [says(FOLLOWING, 3)],
    endsAt: TIMEOUT,
  },
  { title: "a leader waits for a follower that is connecting", wait: () => leads(), replies: [says(FOLLOWING, 1)] },
  { title: "a leader waits for a connected Apache follower", wait: () => leads({ isPollable: false }), isApache: true },
  { title: "a leader without Apache followers gives up", wait: () => leads(), isApache: true, endsAt: TIMEOUT },
  { title: "a leader waits for a follower that reads its sync", wait: (check) => leads({ activity: check }) },
  {
    title: "a member under repair does not count as a follower",
    wait: () => leads(),
    replies: [says(OBSERVING, 1)],
    endsAt: TIMEOUT,
  },
  {
    title: "a leader gives up at once if a quorum follows a later leader",
    wait: () => leads(),
    replies: [says(FOLLOWING, 3, {}, 2), says(LEADING, 3, {}, 2)],
    endsAt: 1,
  },
  {
    title: "a successor waits while the others still follow the previous leader",
    wait: () => leads(),
    replies: [says(FOLLOWING, 3), says(LEADING, 3)],
    endsAt: TIMEOUT,
  },
  {
    title: "a leader gives up on a stalled follower if another voter is available",
    wait: () => leads({}),
    replies: [STALLED, says(LOOKING, 3)],
    endsAt: TIMEOUT,
  },
  {
    title: "a leader waits for a stalled follower if the other voter abstains",
    wait: () => leads({}),
    replies: [STALLED, says(LOOKING, NO_VOTE)],
  },
  { title: "a leader waits if all disks are stalled", wait: () => leads({}, true), replies: [STALLED, STALLED] },
];

for (const { title, wait, replies = [], isApache = false, endsAt } of cases) {
  test(title, () => {
    const vote = { leader: wait(0).role === "leader" ? 1 : 2, zxid: 7, electionEpoch: 1, peerEpoch: 1 };
    const membership = membershipOf([1, 2, 3]);
    const watch = new TermWatch({
      membership,
      vote,
      tickTimeMs: 2000,
      syncLimit: SYNC_LIMIT,
      isPollable: () => !isApache,
    });
    const checks = Array.from({ length: 10 * TIMEOUT }, (_, index) => index + 1);
    const endedAt = checks.find((check) => {
      for (const [index, reply] of replies.entries()) if (reply) watch.onNotification(index + 2, reply);
      return "reason" in watch.check(wait(check));
    });
    assert.equal(endedAt, endsAt);
  });
}
