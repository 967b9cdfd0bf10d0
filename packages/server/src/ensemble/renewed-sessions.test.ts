/** Opening a local session needs no transaction, so a client can renew its session on a member that is behind. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import { create, setData } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import { CLIENT_PORT, type Member } from "./testing/member.ts";

/** Starts a client that has seen /app/a, and a follower that has not. */
async function startWithLaggingFollower(options: ClientOptions) {
  const ensemble = await Ensemble.start({ settings: { localSessionsEnabled: true, syncLimit: 50 } });
  const { clock, network, leader } = ensemble;
  const [first, lagging] = ensemble.followers as [Member, Member];
  const writer = await ensemble.client(leader);
  await writer.call(create("/app"));
  let { host } = first;
  const zk = new ZooKeeper("ensemble/app", {
    clock,
    network: { connect: () => network.host("10.0.8.8").connect({ host, port: CLIENT_PORT }) },
    onSessionEvent: () => undefined,
    ...options,
  });
  await clock.runUntil(zk.exists("/"));
  network.cut(leader.host, lagging.host);
  await writer.call(create("/app/a"));
  assert.notEqual(await clock.runUntil(zk.exists("/a")), null);
  const change = () => writer.call(setData("/app/a", "changed"));

  /** Renews the session on the lagging follower, and runs `meanwhile` before that follower catches up. */
  const renew = async (meanwhile = (): void => undefined): Promise<void> => {
    const oldId = zk.session.id;
    // The lagging follower would not answer a client that is ahead of it, so the first one must report the expiry.
    zk.onSessionEvent(({ type }) => {
      if (type === "expired") host = lagging.host;
    });
    await ensemble.restart(first);
    await ensemble.until("a new session", () => zk.state === "connected" && zk.session.id !== oldId);
    meanwhile();
    await ensemble.settle();
    ensemble.network.heal(leader.host, lagging.host);
    await ensemble.settle();
  };
  const end = async (): Promise<void> => {
    await clock.runUntil(zk.close());
    await ensemble.end();
  };
  return { zk, clock, change, renew, end };
}

for (const extensions of [true, false]) {
  const title = (text: string): string => `${text} (extensions: ${extensions})`;

  test(title("a persistent watch repeats no event from before its gap"), async () => {
    const { zk, clock, change, renew, end } = await startWithLaggingFollower({ extensions });
    const events: string[] = [];
    await clock.runUntil(zk.addWatch("/", { recursive: true, listener: ({ type }) => events.push(type) }));
    await change();
    await renew();
    assert.deepEqual(events, ["dataChanged", "gap"]);
    await change();
    assert.deepEqual(events, ["dataChanged", "gap", "dataChanged"]);
    await end();
  });

  test(title("a one-shot watch does not report a node as deleted that the server has yet to create"), async () => {
    const { zk, clock, change, renew, end } = await startWithLaggingFollower({ extensions });
    const events: string[] = [];
    await clock.runUntil(zk.getData("/a", { watch: ({ type }) => events.push(type) }));
    await renew();
    assert.deepEqual(events, []);
    await change();
    assert.deepEqual(events, ["dataChanged"]);
    await end();
  });

  test(title("a client without watches reads no older state than in its old session"), async () => {
    const { zk, renew, end } = await startWithLaggingFollower({ extensions });
    let reading: Promise<unknown> = Promise.resolve(null);
    await renew(() => {
      reading = zk.exists("/a");
    });
    assert.notEqual(await reading, null);
    await end();
  });
}
