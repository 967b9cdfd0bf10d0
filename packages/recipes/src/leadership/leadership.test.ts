import assert from "node:assert/strict";
import { ClosedError, SessionExpiredError } from "@vivarium/client";
import { EvictedError, LeaderLatch, LeaderSelector, type LockHandle, NotHeldError } from "../index.ts";
import { collectGarbage } from "../testing/collect-garbage.ts";
import { recipeTest } from "../testing/recipe-test.ts";

const PATH = "/leader/report";

/** A leader task that runs until it is stopped. */
const untilStopped = (_: LockHandle, stop: AbortSignal): Promise<void> =>
  new Promise((resolve) => stop.addEventListener("abort", () => resolve(), { once: true }));

recipeTest("closing the leading latch passes leadership to the next one", async ({ zk, connect, advance }) => {
  const first = new LeaderLatch(zk, PATH);
  const second = new LeaderLatch(await connect(), PATH);
  const changes: string[] = [];
  first.onChange((leadership) => void changes.push(`first ${leadership !== null}`));
  second.onChange((leadership) => void changes.push(`second ${leadership !== null}`));
  const leadership = await first.waitForLeadership();
  await second.start();
  await advance();
  assert.deepEqual([first.isLeader, second.isLeader], [true, false]);
  await leadership.guard((tx) => tx.create("/by-the-leader"));
  await first.close();
  const next = await second.waitForLeadership();
  assert.deepEqual([first.isLeader, second.isLeader], [false, true]);
  assert.ok(next.token > leadership.token);
  await second.close();
  assert.deepEqual(changes, ["first true", "first false", "second true", "second false"]);
  await assert.rejects(second.waitForLeadership(), /is closed/);
});

recipeTest(
  "a latch loses leadership when its session expires, and rejoins in the renewed session",
  async ({ server, connect, advance }) => {
    const renewing = new LeaderLatch(await connect({ renewSession: true }), PATH);
    const nonRenewing = await connect();
    const nonRenewingLatch = new LeaderLatch(nonRenewing, PATH);
    const { token } = await renewing.waitForLeadership();
    await nonRenewingLatch.start();
    await advance();
    const [first] = await renewing.election.candidates();
    assert.ok(first);
    await server.expireSession(first.sessionId);
    const next = await server.advanceUntil(nonRenewingLatch.waitForLeadership());
    assert.ok(next.token > token);
    await advance(1000);
    assert.equal(renewing.isLeader, false);
    await server.expireSession(nonRenewing);
    await assert.rejects(server.advanceUntil(nonRenewingLatch.ended), SessionExpiredError);
    const regainedLeadership = await server.advanceUntil(renewing.waitForLeadership());
    assert.deepEqual([nonRenewingLatch.isLeader, regainedLeadership.token > next.token], [false, true]);
    await renewing.close();
    await nonRenewingLatch.close();
  },
);

recipeTest("the leader resigns when a handover is requested", async ({ zk, connect, advance }) => {
  const first = new LeaderLatch(zk, PATH, { holder: "first" });
  const second = new LeaderLatch(await connect(), PATH, { holder: "second" });
  await first.waitForLeadership();
  await second.start();
  await advance();
  assert.equal(await second.election.requestHandOver(), true);
  await second.waitForLeadership();
  await advance();
  assert.deepEqual(
    (await first.election.candidates()).map(({ holder }) => holder),
    ["second", "first"],
  );
  await first.close();
  await second.close();
});

recipeTest("leaders() yields each leader", async ({ zk, connect, advance }) => {
  const observer = new LeaderSelector(await connect(), PATH);
  const controller = new AbortController();
  const leaders: (string | undefined)[] = [];
  const listening = (async () => {
    for await (const leader of observer.leaders({ signal: controller.signal })) leaders.push(leader?.holder);
  })();
  await advance();
  const first = await new LeaderSelector(zk, PATH, { holder: "first" }).campaign();
  const second = new LeaderSelector(zk, PATH, { holder: "second" }).campaign();
  await advance();
  await first.release();
  await advance();
  await (await second).release();
  await advance();
  controller.abort();
  await listening;
  assert.deepEqual(leaders, [undefined, "first", "second", undefined]);
});

recipeTest("only a healthy process is the leader", async ({ server, zk, connect, advance }) => {
  let isHealthy = false;
  const checkedLatch = new LeaderLatch(zk, PATH, { healthy: () => isHealthy, healthCheckMs: 100 });
  await checkedLatch.start();
  await advance(1000);
  assert.deepEqual(await checkedLatch.election.candidates(), []);
  isHealthy = true;
  await server.advanceUntil(checkedLatch.waitForLeadership());
  const other = new LeaderLatch(await connect(), PATH);
  await other.start();
  await advance(1000);
  assert.equal(checkedLatch.isLeader, true);
  isHealthy = false;
  await advance(100);
  assert.deepEqual([checkedLatch.isLeader, other.isLeader], [false, true]);
  await checkedLatch.close();
  await other.close();
});

recipeTest("a selector runs its task in each term", async ({ server, zk, advance }) => {
  const selector = new LeaderSelector(zk, PATH);
  const controller = new AbortController();
  const terms: number[] = [];
  const running = selector.run(
    async (leadership, stop) => {
      terms.push(leadership.token);
      if (terms.length < 3) return;
      await untilStopped(leadership, stop);
      stop.throwIfAborted();
    },
    { signal: controller.signal },
  );
  await advance();
  assert.equal(terms.length, 3);
  assert.ok((terms[0] ?? 0) < (terms[1] ?? 0));
  const [leader] = await selector.candidates();
  assert.ok(leader);
  await zk.delete(leader.path);
  await advance();
  assert.equal(terms.length, 4);
  controller.abort();
  await running;
  assert.deepEqual(server.leaks().ephemerals, []);
});

recipeTest("a listener that throws is reported, and the candidacy continues", async ({ zk, advance }) => {
  const errors: unknown[] = [];
  const latch = new LeaderLatch(zk, PATH, { onError: (error) => errors.push(error) });
  const changes: boolean[] = [];
  latch.onChange(() => assert.fail("a bug"));
  latch.onChange((leadership) => void changes.push(leadership !== null));
  await latch.start();
  await latch.election.requestHandOver();
  await advance();
  assert.deepEqual([latch.isLeader, changes, errors.length], [true, [true, false, true], 3]);
  await latch.close();
});

const FAILING_CHECKS = {
  "returns false": { check: () => false, report: undefined },
  throws: { check: () => assert.fail("no database"), report: /no database/ },
  hangs: { check: () => new Promise<boolean>(() => undefined), report: /health check .* after 100 ms/ },
};

for (const [failure, { check, report }] of Object.entries(FAILING_CHECKS)) {
  for (const role of ["leader", "waiting candidate"]) {
    recipeTest(`a ${role} whose health check ${failure} leaves the election`, async ({ zk, connect, advance }) => {
      let healthy: () => boolean | Promise<boolean> = () => true;
      const errors: unknown[] = [];
      const options = { holder: "checked", healthy: () => healthy(), healthCheckMs: 100 };
      const checked = new LeaderLatch(zk, PATH, { ...options, onError: (error) => errors.push(error) });
      const other = new LeaderLatch(await connect(), PATH, { holder: "other" });
      for (const latch of role === "leader" ? [checked, other] : [other, checked]) await latch.start();
      const holders = async (): Promise<string[]> => (await other.election.candidates()).map(({ holder }) => holder);
      healthy = check;
      await advance(200);
      assert.deepEqual([await holders(), checked.isLeader], [["other"], false]);
      if (report === undefined) assert.deepEqual(errors, []);
      else assert.match(String(errors[0]), report);
      healthy = () => true;
      await advance(200);
      assert.deepEqual(await holders(), ["other", "checked"]);
      await Promise.all([checked.close(), other.close()]);
    });
  }
}

recipeTest("health is checked again right before leading", async ({ zk, connect, advance }) => {
  const first = await new LeaderLatch(await connect(), PATH).start();
  let isHealthy = true;
  const second = await new LeaderLatch(zk, PATH, { healthy: () => isHealthy, healthCheckMs: 60_000 }).start();
  let changes = 0;
  second.onChange(() => void changes++);
  isHealthy = false;
  await first.close();
  await advance();
  assert.deepEqual([changes, await second.election.candidates()], [0, []]);
  await second.close();
});

recipeTest("an unhealthy latch reports the end of its session", async ({ server, zk }) => {
  const errors: unknown[] = [];
  const latch = await new LeaderLatch(zk, PATH, {
    healthy: () => false,
    onError: (error) => errors.push(error),
  }).start();
  await server.expireSession(zk);
  await assert.rejects(server.advanceUntil(latch.ended), SessionExpiredError);
  assert.equal(errors.length, 1);
});

for (const error of [
  new NotHeldError("/other/lock", "deleted"),
  new EvictedError("/other/lock"),
  new RangeError("a bug"),
]) {
  for (const isStopping of [false, true]) {
    recipeTest(
      `a selector reports an unrelated ${error.name}${isStopping ? " while it stops" : ""}`,
      async ({ server, zk }) => {
        const controller = new AbortController();
        const errors: unknown[] = [];
        let terms = 0;
        const running = new LeaderSelector(zk, PATH, { onError: (reported) => errors.push(reported) }).run(() => {
          if (isStopping || ++terms > 1) controller.abort();
          if (terms < 2) throw error;
        }, controller);
        await server.advanceUntil(running);
        assert.deepEqual(errors, [error]);
      },
    );
  }
}

recipeTest("a selector's task may throw the reason of the caller's signal", async ({ zk }) => {
  const controller = new AbortController();
  await new LeaderSelector(zk, PATH).run(() => {
    controller.abort();
    controller.signal.throwIfAborted();
  }, controller);
});

recipeTest("leaders() does not retain the leaders that it has yielded", async ({ zk }) => {
  const selector = new LeaderSelector(zk, PATH);
  const leaders = selector.leaders({ signal: new AbortController().signal });
  const yielded: WeakRef<object>[] = [];
  for (let term = 0; term < 10; term++) {
    const leadership = await selector.campaign();
    yielded.push(new WeakRef((await leaders.next()).value ?? assert.fail()));
    await leadership.release();
  }
  collectGarbage();
  assert.ok(yielded.slice(0, -2).every((leader) => leader.deref() === undefined));
  await leaders.return();
});

recipeTest("a latch whose handle is released resigns and rejoins", async ({ zk, connect, advance }) => {
  const first = new LeaderLatch(zk, PATH);
  const changes: boolean[] = [];
  first.onChange((leadership) => void changes.push(leadership !== null));
  const leadership = await first.waitForLeadership();
  const second = await new LeaderLatch(await connect(), PATH).start();
  await leadership.release();
  await advance();
  assert.deepEqual([changes, second.isLeader], [[true, false], true]);
  await second.close();
  await advance();
  assert.equal(first.isLeader, true);
  await first.close();
});

recipeTest("an unhealthy latch ends as soon as its client is closed", async ({ server, zk }) => {
  const latch = await new LeaderLatch(zk, PATH, { healthy: () => false, healthCheckMs: 60_000 }).start();
  await zk.close();
  await assert.rejects(server.advanceUntil(latch.ended, { limitMs: 100 }), ClosedError);
});
