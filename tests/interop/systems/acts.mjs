// What is done to every system: each act is a row of the table.

import assert from "node:assert/strict";
import { Perms } from "../../../packages/core/dist/protocol/index.js";
import { sleep } from "../lib/net.mjs";
import { SESSION_MS } from "./site.mjs";

/**
 * @typedef {object} Cluster a system at one site. What is not as it should be, these throw
 * @property {string} [presence] where each of its processes has an ephemeral node; left out if its client cannot take a session up again
 * @property {() => Promise<void>} begin starts its processes, and makes what `write` writes to
 * @property {() => Promise<void>} features uses what else it keeps in ZooKeeper
 * @property {(round: number) => Promise<unknown>} write a piece of work that needs ZooKeeper; it may be repeated
 * @property {(rounds: number) => Promise<unknown>} holds whether all rounds from 0 on can be read
 * @property {() => Promise<unknown>} isWhole whether all its processes take part
 * @property {(work: () => Promise<void>) => Promise<void>} failover kills a process, calls `work` without it, starts it again
 * @property {() => Promise<void>} end deletes, stops, and looks at what is left in ZooKeeper
 */

const BETWEEN_ROUNDS_MS = 500;

/** A session that was not taken up again shows only when its time is over, which servers see a tick later. */
const lostSessionsShow = () => sleep(SESSION_MS + 2000);

/** A system's users: they repeat a write until it is acknowledged, and expect to find it ever after. */
export class Users {
  #site;
  #cluster;
  #rounds = 0;

  /** @param {Cluster} cluster */
  constructor(site, cluster) {
    this.#site = site;
    this.#cluster = cluster;
  }

  async #write() {
    await this.#site.persist(`round ${this.#rounds} to be written`, () => this.#cluster.write(this.#rounds));
    this.#rounds++;
  }

  work() {
    return this.#site.check("it takes writes, and has all that it acknowledged", async () => {
      await this.#write();
      await this.#site.persist(`${this.#rounds} rounds to be read`, () => this.#cluster.holds(this.#rounds));
    });
  }

  async #recovered() {
    await this.#site.soon("all its processes take part", () => this.#cluster.isWhole());
    await this.work();
  }

  async failover() {
    await this.#cluster.failover(() => this.work());
    await this.#recovered();
  }

  /** They go on writing while something is done to ZooKeeper. */
  async during(title, action) {
    let isOver = false;
    const writing = async () => {
      while (!isOver) await this.#write().then(() => sleep(BETWEEN_ROUNDS_MS));
    };
    await this.#site.check(title, async () => {
      // Both are waited for, so that neither starts a process after the site's end.
      const outcomes = await Promise.allSettled([writing(), action().finally(() => (isOver = true))]);
      for (const { reason } of outcomes) assert.ifError(reason);
    });
    await this.#recovered();
  }

  /** The same for events, by their titles, that must cost no session: a system that has lost one recovers, but was down. */
  async unharmedBy(events) {
    const { presence } = this.#cluster;
    const owners = () => this.#site.persist("its sessions to be listed", () => this.#site.keepers.owners(presence));
    const before = presence && (await owners());
    for (const [title, action] of Object.entries(events)) await this.during(title, action);
    if (presence === undefined) return;
    await lostSessionsShow();
    await this.#site.check("all have the sessions they had", async () => {
      assert.notDeepEqual(before, {});
      assert.deepEqual(await owners(), before);
    });
  }
}

async function assertGuarded(keepers, { path, scheme }) {
  const { acl } = await keepers.look((zk) => zk.getACL(path));
  const writers = acl.filter(({ perms }) => perms !== Perms.READ).map(({ id }) => id.scheme);
  assert.ok(writers.includes(scheme) && !writers.includes("world"), JSON.stringify(acl));
}

export const acts = {
  life: {
    about: (system) => system.about,
    async play({ cluster, users }) {
      await users.work();
      await cluster.features();
      await users.failover();
    },
  },
  crashes: {
    about: () => "ZooKeeper killed under load, for 2 s and for 15 s; failover",
    async play({ keepers, users }) {
      await users.unharmedBy({ "ZooKeeper is killed for 2 s": () => keepers.crash(2000) });
      await users.during("ZooKeeper is killed for 15 s", () => keepers.crash(15_000).then(lostSessionsShow));
      await users.failover();
    },
  },
  membership: {
    about: () => "a server joins and the leader leaves, under load",
    async play({ keepers, users }) {
      await users.unharmedBy({
        "a fourth server joins": () => keepers.addMember(),
        "the leader leaves": () => keepers.removeLeader(),
      });
    },
  },
  migration: {
    about: () => "from Apache's servers to ours and back, under load",
    async play({ keepers, users }) {
      await users.unharmedBy({
        "all servers become Vivarium": () => keepers.become("vivarium"),
        "all servers become Apache's again": () => keepers.become("apache"),
      });
    },
  },
  security: {
    about: (system) => `${system.security.about}; ZooKeeper killed`,
    async play({ system, site, keepers, users }) {
      const { guards } = system.security;
      await users.work();
      if (guards) await site.check(`${guards.path} is its own`, () => assertGuarded(keepers, guards));
      await users.unharmedBy({ "ZooKeeper is killed for 2 s": () => keepers.crash(2000) });
    },
  },
};
