// Mixed ensembles of Apache and Vivarium servers under load. Each implementation leads in turn, while members are
// killed, wiped, left behind and made to truncate their logs.

import { PREVIOUS_APACHE_VERSION } from "../lib/apache.mjs";
import { until } from "../lib/net.mjs";
import { oracle } from "./oracle.mjs";
import { repair } from "./repair.mjs";
import { Trial } from "./scenario.mjs";

const title = (what) => `mixed: ${what}`;
const other = (kind) => (kind === "apache" ? "vivarium" : "apache");

/** The steps to run while one implementation leads. */
async function underLeader(trial, kind, { long }) {
  const led = `led by ${kind}`;
  await trial.step(`${led}: a follower is killed and restarted`, async () =>
    trial.killAndRestart(await trial.follower(other(kind))),
  );
  await trial.step(`${led}: sessions move`, () => trial.moveSession());
  await trial.step(`${led}: a wiped follower rejoins`, async () =>
    trial.wipeAndRestart(await trial.follower(other(kind))),
  );
  await trial.step(`${led}: a follower is left behind`, async () =>
    trial.leaveBehind(await trial.follower(other(kind))),
  );
  await trial.step(`${led}: sessions expire`, async () => trial.expireSession(await trial.follower(other(kind))));
  if (!long) return;
  await trial.step(`${led}: a follower of the same kind is wiped`, async () =>
    trial.wipeAndRestart(await trial.follower(kind)),
  );
  await trial.step(`${led}: a follower of the same kind is left far behind`, async () =>
    trial.leaveBehind(await trial.follower(kind), 5000),
  );
}

/** Runs the steps under the initial leader, then under a leader of the other implementation. */
function threeServers(what, kinds, version) {
  return {
    title: title(what),
    async run(options) {
      const trial = new Trial({ kinds, version, ...options });
      return trial.run(async () => {
        await trial.begin([1, 2, 3]);
        const first = (await trial.ensemble.leader()).kind;
        for (const kind of [first, other(first)]) {
          await trial.step(`the leader is killed until ${kind} leads`, () => trial.lead(kind));
          await underLeader(trial, kind, options);
          await trial.step(`led by ${kind}: the leader's uncommitted proposals are truncated`, () =>
            trial.uncommittedTail(),
          );
        }
      });
    },
  };
}

const observers = {
  title: title("observers of both kinds"),
  async run(options) {
    const trial = new Trial({
      kinds: ["vivarium", "apache", "vivarium"],
      observers: ["apache", "vivarium"],
      ...options,
    });
    return trial.run(async () => {
      await trial.begin([1, 3]);
      const watching = trial.ensemble.members.filter(({ isObserver }) => isObserver);
      for (const kind of ["vivarium", "apache"]) {
        await trial.step(`${kind} leads, the observers stay`, () => trial.lead(kind));
        for (const observer of watching) {
          const who = `led by ${kind}: the ${observer.kind} observer`;
          await trial.step(`${who} is killed and restarted`, () => trial.killAndRestart(observer));
          await trial.step(`${who} is wiped`, () => trial.wipeAndRestart(observer));
          await trial.step(`${who} is left behind`, () => trial.leaveBehind(observer));
          await trial.step(`${who}'s sessions expire`, () => trial.expireSession(observer));
        }
        await trial.step(`led by ${kind}: sessions move, also to observers`, () => trial.moveSession());
      }
    });
  },
};

/**
 * Tests observerMasterPort. Both followers run `kind`, while the leader and the observer run the other implementation.
 */
const behindFollowers = (kind) => ({
  title: title(`an observer served by ${kind} followers`),
  isLong: true,
  async run(options) {
    const leading = other(kind);
    const trial = new Trial({
      kinds: [kind, leading, kind],
      observers: [leading],
      loopbacks: 1,
      config: { observerMasterPort: 2191 },
      ...options,
    });
    return trial.run(async () => {
      await trial.begin([1, 2]);
      const observer = trial.ensemble.member(4);
      await trial.step(`${leading} leads and has no observer`, async () => {
        const leader = await trial.lead(leading);
        if ((await observersOf(leader)) !== 0) throw new Error("the leader serves an observer");
        await masterOf(trial);
      });
      await trial.step("the observer is killed and restarted", () => trial.killAndRestart(observer));
      await trial.step("the observer is wiped", () => trial.wipeAndRestart(observer));
      await trial.step("the observer is left behind", () => trial.leaveBehind(observer));
      await trial.step("its sessions move", () => trial.moveSession());
      await trial.step("its sessions expire", () => trial.expireSession(observer));
      await trial.step("its follower is killed, and the other follower takes over", async () => {
        const before = await masterOf(trial);
        await before.kill();
        await observer.serving();
        if ((await masterOf(trial)) === before) throw new Error("no other follower serves the observer");
        await trial.start(before);
      });
    });
  },
});

/** Each server announces two addresses when it connects for an election, and accepts connections on both. */
const severalAddresses = {
  title: title("two addresses per server"),
  isLong: true,
  async run(options) {
    // Apache's parser for server lines reads this only as a system property, not from zoo.cfg.
    const properties = { "zookeeper.multiAddress.enabled": true };
    const trial = new Trial({ kinds: ["vivarium", "apache", "vivarium"], loopbacks: 2, properties, ...options });
    return trial.run(async () => {
      await trial.begin([1, 2]);
      for (const kind of ["apache", "vivarium"]) {
        await trial.step(`the leader is killed until ${kind} leads`, () => trial.lead(kind));
        await trial.step(`led by ${kind}: a follower is killed and restarted`, async () =>
          trial.killAndRestart(await trial.follower(other(kind))),
        );
      }
    });
  },
};

const observersOf = async (member) => Number(/^zk_synced_observers\s+(\d+)/m.exec(await member.word("mntr"))?.[1] ?? 0);

/** The follower that serves the observer. */
const masterOf = (trial) =>
  until("a follower to serve the observer", async () => {
    for (const member of await trial.ensemble.followers()) if ((await observersOf(member)) === 1) return member;
    return undefined;
  });

export const mixed = [
  threeServers("two Apache, one Vivarium", ["apache", "apache", "vivarium"]),
  threeServers("one Apache, two Vivarium", ["vivarium", "vivarium", "apache"]),
  threeServers(
    `one Apache ${PREVIOUS_APACHE_VERSION}, two Vivarium`,
    ["vivarium", "vivarium", "apache"],
    PREVIOUS_APACHE_VERSION,
  ),
  observers,
  behindFollowers("vivarium"),
  behindFollowers("apache"),
  severalAddresses,
  oracle,
  ...repair,
];
