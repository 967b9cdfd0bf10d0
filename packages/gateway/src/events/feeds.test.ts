import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { TestServer } from "@vivarium/testkit";
import { FeedPool, Feeds } from "./feeds.ts";

test("a feed stays open while a reader returns within 30 seconds, and closes after 30 seconds without readers", async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const feeds = new Feeds(
    await server.connect(),
    new FeedPool({ maxStreams: 1, maxEventBufferBytes: 1 << 20, budget: new MemoryBudget() }),
  );
  const join = () => server.advanceUntil(feeds.join("/", false, { client: "a", abort: () => {} }));
  const first = await join();
  first.leave();
  for (let polls = 0; polls < 4; polls++) {
    await server.advance(20_000);
    const { feed, leave } = await join();
    assert.equal(feed, first.feed);
    leave();
  }
  await server.advance(31_000);
  assert.deepEqual([feeds.hasReaders, first.feed.isClosed], [false, true]);
});
