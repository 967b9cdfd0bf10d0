import assert from "node:assert/strict";
import { test } from "node:test";
import { fourLetterWord } from "@vivarium/client";
import { type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

interface Change {
  readonly type: string;
  readonly path: string;
  readonly zxid?: number;
  readonly text?: string;
}

/** The events of a stream, without comments. */
async function* eventsOf(response: Response): AsyncGenerator<Change & { id: string }, void, void> {
  let text = "";
  for await (const chunk of (response.body ?? new ReadableStream()).pipeThrough(new TextDecoderStream())) {
    text += chunk;
    for (let end = text.indexOf("\n\n"); end !== -1; end = text.indexOf("\n\n")) {
      const [, id, json] = /id: (.*)\ndata: (.*)$/.exec(text.slice(0, end)) ?? [];
      text = text.slice(end + 2);
      if (id !== undefined && json !== undefined) yield { id, ...(JSON.parse(json) as Change) };
    }
  }
}

async function take(
  events: AsyncGenerator<Change & { id: string }>,
  count: number,
): Promise<(Change & { id: string })[]> {
  const result = [];
  for (let remaining = count; remaining > 0; remaining--)
    result.push((await events.next()).value as Change & { id: string });
  return result;
}

const summarize = ({ type, path, text }: Change) => [type, path, ...(text === undefined ? [] : [text])].join(" ");
const put = ({ send }: GatewayFixture, path: string, body: string) =>
  send("PUT", `/v1/nodes${path}?parents=true`, { body });

test("a recursive stream reports each change in the subtree", async (t) => {
  const fixture = await startGateway(t);
  await put(fixture, "/a", "0");
  const events = eventsOf(await fixture.send("GET", "/v1/events/a?recursive=true"));
  assert.deepEqual((await take(events, 1)).map(summarize), ["ready /a"]);
  await put(fixture, "/a/b", "1");
  await put(fixture, "/a/b", "2");
  await fixture.send("DELETE", "/v1/nodes/a/b");
  assert.deepEqual(
    (await take(events, 3)).map(({ type, path }) => [type, path]),
    [
      ["created", "/a/b"],
      ["dataChanged", "/a/b"],
      ["deleted", "/a/b"],
    ],
  );
  await events.return();
});

test("live and replayed events have the zxid of their own change", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await zk.create("/a");
  const live = eventsOf(await fixture.send("GET", "/v1/events/a"));
  const [ready] = await take(live, 1);
  const stats = await Promise.all([zk.setData("/a", "1"), zk.setData("/a", "2")]);
  const replayed = eventsOf(await fixture.send("GET", `/v1/events/a?recursive=true&since=${ready?.id}`));
  await take(replayed, 1);
  for (const events of [live, replayed]) {
    assert.deepEqual(
      (await take(events, 2)).map(({ zxid }) => zxid),
      stats.map(({ mzxid }) => mzxid),
    );
    await events.return();
  }
});

test("a client that reconnects with Last-Event-ID gets each missed event once", async (t) => {
  const fixture = await startGateway(t);
  await put(fixture, "/a", "0");
  const first = eventsOf(await fixture.send("GET", "/v1/events/a"));
  await take(first, 1);
  await put(fixture, "/a", "1");
  const [lastEvent] = await take(first, 1);
  await first.return();
  await put(fixture, "/a", "2");
  await put(fixture, "/a", "3");
  const headers = { "last-event-id": lastEvent?.id ?? "" };
  const resumedEvents = eventsOf(await fixture.send("GET", "/v1/events/a", { headers }));
  const replayed = await take(resumedEvents, 3);
  assert.deepEqual(
    replayed.map(({ type }) => type),
    ["ready", "dataChanged", "dataChanged"],
  );
  assert.equal(replayed[0]?.id, lastEvent?.id, "the ready event repeats the reader's position");
  await resumedEvents.return();
});

test("without watch replay, resuming from an old zxid yields a gap, unless the node's Stat shows no change", async (t) => {
  const fixture = await startGateway(t, {}, { settings: { extensionsEnabled: false } });
  await put(fixture, "/a", "0");
  const { next } = (await (await fixture.send("GET", "/v1/events/a?wait=0")).json()) as { next: string };
  await put(fixture, "/b", "0");
  const poll = async (address: string) => {
    const { events } = (await (await fixture.send("GET", address)).json()) as { events: Change[] };
    return events.map(summarize);
  };
  const zxid = Number.parseInt(next, 10);
  assert.deepEqual(await poll(`/v1/events/a?wait=0&since=${zxid}`), []);
  assert.deepEqual(await poll(`/v1/events/b?wait=0&since=${zxid}`), ["gap /b"]);
  assert.deepEqual(await poll(`/v1/events/?recursive=true&wait=0&since=${zxid}`), ["gap /"]);
});

for (const [extensionsEnabled, expected] of [
  [true, "childrenChanged /a 1"],
  [false, "gap /a"],
] as const) {
  test(`a reader of one node that stopped within a multi gets ${expected}`, async (t) => {
    const fixture = await startGateway(t, {}, { settings: { extensionsEnabled } });
    const zk = await fixture.server.connect();
    await zk.create("/a");
    const [{ mzxid }] = await zk.multi().setData("/a", "1").create("/a/b").commit();
    const response = await fixture.send("GET", `/v1/events/a?wait=0&since=${mzxid}.0`);
    assert.deepEqual(((await response.json()) as { events: Change[] }).events.map(summarize), [expected]);
  });
}

test("a long poll returns on the next change", async (t) => {
  const fixture = await startGateway(t);
  await put(fixture, "/a", "0");
  const { next } = (await (await fixture.send("GET", "/v1/events/a?wait=0")).json()) as { next: string };
  const response = fixture.send("GET", `/v1/events/a?wait=60&since=${next}`);
  await put(fixture, "/a", "1");
  const { events } = (await (await response).json()) as { events: Change[] };
  assert.deepEqual(events.map(summarize), ["dataChanged /a 1"]);
});

test("streams beyond the limit are rejected until a reader disconnects", async (t) => {
  const fixture = await startGateway(t, { maxStreams: 1 });
  const stopping = new AbortController();
  const open = await fixture.send("GET", "/v1/events/", { signal: stopping.signal });
  assert.equal((await fixture.send("GET", "/v1/events/")).status, 503);
  stopping.abort();
  await open.text().catch(() => undefined);
  let status = 503;
  while (status === 503) status = (await fixture.send("GET", "/v1/events/?wait=0")).status;
  assert.equal(status, 200);
});

test("a change between listing a node and subscribing to it is replayed", async (t) => {
  const fixture = await startGateway(t);
  for (const path of ["/here", "/there"]) await put(fixture, path, "0");
  const zxid = Number((await fixture.send("GET", "/v1/children/here")).headers.get("zookeeper-zxid"));
  await put(fixture, "/here/new", "1");
  const body = JSON.stringify({ paths: ["/here", "/there"], since: { "/here": zxid, "/there": zxid } });
  const events = eventsOf(await fixture.send("POST", "/v1/events", { body }));
  await put(fixture, "/there", "1");
  assert.deepEqual((await take(events, 3)).map(summarize), [
    "ready ",
    "childrenChanged /here 0",
    "dataChanged /there 1",
  ]);
  await events.return();
});

test("one stream covers several nodes, and a busy node does not starve the others", async (t) => {
  const fixture = await startGateway(t);
  for (const path of ["/busy", "/calm"]) await put(fixture, path, "0");
  const paths = JSON.stringify({ paths: ["/busy", "/calm", "/none"] });
  const events = eventsOf(await fixture.send("POST", "/v1/events", { body: paths }));
  assert.deepEqual(
    (await take(events, 1)).map(({ type }) => type),
    ["ready"],
  );
  for (let nth = 0; nth < 5; nth++) await put(fixture, "/busy", String(nth));
  await put(fixture, "/calm", "1");
  await put(fixture, "/none", "1");
  const received = (await take(events, 7)).map(summarize).map((line) => line.replace(/ \d$/, ""));
  assert.deepEqual(received.toSorted(), [
    "created /none",
    ...Array.from({ length: 5 }, () => "dataChanged /busy"),
    "dataChanged /calm",
  ]);
  await events.return();
});

async function metricOf({ server }: GatewayFixture, name: string): Promise<number> {
  const { network, clock } = server.clientOptions;
  const metrics = await fourLetterWord(server.connectString, "mntr", { network, clock });
  return Number(new RegExp(`^zk_${name}\\t(\\d+)$`, "m").exec(metrics)?.[1]);
}

async function poll(fixture: GatewayFixture, since: number | string) {
  const response = await fixture.send("GET", `/v1/events/a?recursive=true&wait=0&since=${since}`);
  return (await response.json()) as { events: Change[]; next: string };
}

test("events that the gateway never saw are replayed from within a transaction, reading only the changed nodes", async (t) => {
  const fixture = await startGateway(t);
  await fixture.server.seed({ a: Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`n${at}`, "0"])) });
  const zk = await fixture.server.connect();
  const [{ mzxid }] = await zk.multi().setData("/a/n0", "1").setData("/a/n1", "1").commit();
  await zk.delete("/a/n2");
  await zk.setData("/a/n1", "2");
  await fixture.send("GET", "/v1/nodes/a");
  const readsBefore = await metricOf(fixture, "op_count_get_data");
  const headers = { "last-event-id": `${mzxid}.0` };
  const events = eventsOf(await fixture.send("GET", "/v1/events/a?recursive=true", { headers }));
  assert.deepEqual(
    (await take(events, 4)).map((event) => `${event.id} ${summarize(event)}`),
    [
      `${mzxid}.0 ready /a`,
      `${mzxid}.1 dataChanged /a/n1 2`,
      `${mzxid + 1}.0 deleted /a/n2`,
      `${mzxid + 2}.0 dataChanged /a/n1 2`,
    ],
  );
  const [discovery, changedNode] = [1, 1];
  assert.ok((await metricOf(fixture, "op_count_get_data")) - readsBefore <= discovery + changedNode);
  await zk.delete("/a/n3");
  assert.deepEqual((await take(events, 1)).map(summarize), ["deleted /a/n3"]);
  await events.return();
});

test("a stream that resumes during writes gets each event once and in order", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const { stat } = await zk.create("/a");
  const paths = Array.from({ length: 300 }, (_, at) => `/a/n${at}`);
  await zk.create(paths[0] as string);
  const writing = (async () => {
    for (const path of paths.slice(1)) await zk.create(path);
  })();
  const events = eventsOf(await fixture.send("GET", `/v1/events/a?recursive=true&since=${stat.czxid}`));
  const received = await take(events, 1 + paths.length);
  assert.deepEqual(
    received.map(({ path }) => path),
    ["/a", ...paths],
  );
  await Promise.all([writing, events.return()]);
});

test("a replay that is longer than one batch arrives completely, in a stream and by long polling", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  const paths = Array.from({ length: 2100 }, (_, at) => `/a/n${at}`);
  const [creates, deletes] = [zk.multi(), zk.multi()];
  for (const path of paths) creates.create(path);
  for (const path of paths) deletes.delete(path);
  await zk.create("/a");
  await creates.commit();
  const since = zk.session.lastZxid ?? 0;
  await deletes.commit();
  const events = eventsOf(await fixture.send("GET", `/v1/events/a?recursive=true&since=${since}`));
  assert.deepEqual(
    (await take(events, 1 + paths.length)).map(({ path }) => path),
    ["/a", ...paths],
  );
  await events.return();
  const polled: string[] = [];
  for (let page = await poll(fixture, since); page.events.length > 0; page = await poll(fixture, page.next)) {
    polled.push(...page.events.map(({ path }) => path));
  }
  assert.deepEqual(polled, paths);
});

test("resuming yields a gap if the server's history does not reach back far enough", async (t) => {
  const fixture = await startGateway(t, {}, { settings: { watchHistoryBytes: 128 * 1024 } });
  const zk = await fixture.server.connect();
  const { stat } = await zk.create("/a");
  for (let at = 0; at < 10; at++) await zk.create(`/${"x".repeat(40_000)}${at}`);
  assert.deepEqual((await poll(fixture, stat.czxid)).events.map(summarize), ["gap /a"]);
});

test("an ID that the server has not reached yields a gap, and later events follow", async (t) => {
  const fixture = await startGateway(t);
  const { events, next } = await poll(fixture, 2 ** 40);
  assert.deepEqual(events.map(summarize), ["gap /a"]);
  await put(fixture, "/a", "0");
  assert.deepEqual((await poll(fixture, next)).events.map(summarize), ["created /a 0"]);
});

test("a reader that resumes ahead of a busy feed gets no event twice", async (t) => {
  const fixture = await startGateway(t);
  const zk = await fixture.server.connect();
  await zk.create("/a");
  const other = eventsOf(await fixture.send("GET", "/v1/events/a?recursive=true"));
  await take(other, 1);
  // The feed reads these nodes one after another.
  const creates = zk.multi();
  for (let at = 0; at < 500; at++) creates.create(`/a/n${at}`);
  await creates.commit();
  const events = eventsOf(await fixture.send("GET", `/v1/events/a?recursive=true&since=${zk.session.lastZxid}`));
  await zk.create("/a/new", "1");
  assert.deepEqual((await take(events, 2)).map(summarize), ["ready /a", "created /a/new 1"]);
  await Promise.all([other.return(), events.return()]);
});

test("a gap of the gateway's own watch reaches a long poll exactly once", async (t) => {
  const fixture = await startGateway(t, {}, { settings: { watchHistoryBytes: 0 } });
  const stream = eventsOf(await fixture.send("GET", "/v1/events/a?recursive=true"));
  const [ready] = await take(stream, 1);
  fixture.server.disconnect();
  await fixture.server.seed({ a: "0" });
  await fixture.server.advance(1000);
  assert.deepEqual((await take(stream, 1)).map(summarize), ["gap /a"]);
  const { events, next } = await poll(fixture, ready?.id ?? "");
  assert.deepEqual(events.map(summarize), ["gap /a"]);
  assert.deepEqual((await poll(fixture, next)).events, []);
  await stream.return();
});
