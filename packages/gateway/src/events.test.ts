import assert from "node:assert/strict";
import { test } from "node:test";
import { type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

interface Change {
  readonly type: string;
  readonly path: string;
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

test("resuming from an old zxid yields a gap, unless the node's Stat shows no change", async (t) => {
  const fixture = await startGateway(t);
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
  for (let tries = 0; status === 503 && tries < 1000; tries++) {
    status = (await fixture.send("GET", "/v1/events/?wait=0")).status;
  }
  assert.equal(status, 200);
});

test("a change between listing a node and subscribing to it is reported as a gap", async (t) => {
  const fixture = await startGateway(t);
  for (const path of ["/here", "/there"]) await put(fixture, path, "0");
  const zxid = Number((await fixture.send("GET", "/v1/children/here")).headers.get("zookeeper-zxid"));
  await put(fixture, "/here/new", "1");
  const body = JSON.stringify({ paths: ["/here", "/there"], since: { "/here": zxid, "/there": zxid } });
  const events = eventsOf(await fixture.send("POST", "/v1/events", { body }));
  await put(fixture, "/there", "1");
  assert.deepEqual((await take(events, 3)).map(summarize), ["ready ", "gap /here", "dataChanged /there 1"]);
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
