// Failover tests. Run them with `node --test examples/fastify-service/app.test.mjs`. The ZooKeeper server runs in this
// process in virtual time, so a session timeout or a backoff takes no real time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { createApp } from "./app.mjs";

/** Starts a server and the replicas "a" and "b", of which "a" is the leader. `send` also receives the replica's id. */
async function startCluster(t, send = async (_id, _message, _signal) => {}) {
  const server = await TestServer.start({ time: "virtual" });
  /** @type {Record<string, Awaited<ReturnType<typeof startReplica>>>} */
  const replicas = {};
  t.after(async () => {
    for (const replica of Object.values(replicas)) await replica.close();
    await server.stop();
  });
  for (const id of ["a", "b"]) {
    replicas[id] = await startReplica(server, id, (message, signal) => send(id, message, signal));
  }
  return { server, a: replicas.a, b: replicas.b };
}

/** @param {TestServer} server */
async function startReplica(server, id, send) {
  let sessionId;
  const onSessionEvent = (event) => {
    if (event.type === "connected") sessionId = event.sessionId;
  };
  const app = createApp({
    servers: server.connectString,
    instance: { id, address: "127.0.0.1", port: 3000 },
    send,
    clientOptions: { ...server.clientOptions, onSessionEvent },
    logger: false,
  });
  await app.ready();
  await app.announce();
  await server.advance(0);
  const request = (method, url, payload) => app.inject({ method, url, payload });
  return {
    request,
    status: async () => (await request("GET", "/status")).json(),
    notify: async (text) => (await request("POST", "/notifications", { to: "ada", text })).json().id,
    receipt: (notificationId) => request("GET", `/notifications/${notificationId}`),
    expireSession: () => server.expireSession(sessionId),
    close: () => advanceWhilePending(server, app.close()),
  };
}

/** Advances virtual time in small steps until `promise` settles, so that Fastify's own work also gets to run. */
async function advanceWhilePending(server, promise) {
  let isPending = true;
  const result = promise.finally(() => {
    isPending = false;
  });
  while (isPending) await server.advance(100);
  return result;
}

/** Returns a `send` function whose first call blocks until `finish` is called or the job's signal is aborted. */
function blockingSend() {
  const sender = { replicaIds: [], finish: undefined, send: undefined };
  sender.send = async (replicaId, _message, signal) => {
    if (sender.replicaIds.push(replicaId) > 1) return;
    await new Promise((resolve, reject) => {
      sender.finish = resolve;
      signal.addEventListener("abort", () => reject(signal.reason));
    });
  };
  return sender;
}

test("a notification is sent once, with settings from another replica", async (t) => {
  const texts = [];
  const { server, a, b } = await startCluster(t, async (_id, { text }) => void texts.push(text));
  await a.request("PUT", "/settings", { signature: "Grace", receiptRetentionMs: 60_000 });
  await server.advance(0);
  const id = await b.notify("Hello");
  await server.advance(1000);
  assert.deepEqual(texts, ["Hello\n\nGrace"]);
  assert.equal((await a.receipt(id)).statusCode, 200);
  assert.equal((await a.request("PUT", "/settings", { signature: 7 })).statusCode, 400);
});

test("when the leader's session expires, the other replica takes over its work", async (t) => {
  const { server, a, b } = await startCluster(t);
  assert.equal((await a.status()).isLeader, true);
  const id = await a.notify("Hello");
  await server.advance(1000);
  await a.expireSession();
  await server.advance(5000);
  assert.deepEqual([(await a.status()).isLeader, (await b.status()).isLeader], [false, true]);
  assert.deepEqual((await b.status()).replicas, ["a", "b"], "the old leader registers again");

  assert.equal((await b.receipt(id)).statusCode, 200);
  await b.request("PUT", "/settings", { signature: "", receiptRetentionMs: 1000 });
  await server.advance(10_000);
  assert.equal((await b.receipt(id)).statusCode, 404);
});

test("a job whose worker loses its session is retried", async (t) => {
  const sender = blockingSend();
  const { server, ...replicas } = await startCluster(t, sender.send);
  const id = await replicas.a.notify("Hello");
  await server.advance(1000);
  await replicas[sender.replicaIds[0]].expireSession();
  await server.advance(10_000);
  assert.equal(sender.replicaIds.length, 2);
  assert.equal((await replicas.a.receipt(id)).json().sentBy, sender.replicaIds[1]);
});

test("a job that always fails becomes a dead letter and does not block others", async (t) => {
  const { server, a } = await startCluster(t, async (_id, { text }) => {
    if (text.startsWith("poison")) throw new Error("rejected by the mail provider");
  });
  await a.notify("poison");
  const id = await a.notify("Hello");
  await server.advance(100);
  assert.equal((await a.receipt(id)).statusCode, 200);
  await server.advance(60_000);
  const [deadLetter, ...others] = (await a.request("GET", "/dead-letters")).json();
  assert.deepEqual([deadLetter.value.text, deadLetter.attempts, others], ["poison", 3, []]);
  assert.match(deadLetter.error, /rejected by the mail provider/);
});

test("a graceful shutdown unregisters first and finishes the running job", async (t) => {
  const sender = blockingSend();
  const { server, a, b } = await startCluster(t, sender.send);
  const id = await a.notify("Hello");
  await server.advance(1000);
  const [leaving, staying] = sender.replicaIds[0] === "a" ? [a, b] : [b, a];
  const closed = leaving.close();
  while ((await staying.status()).replicas.length > 1) await server.advance(0);
  sender.finish();
  await closed;
  await server.advance(100);
  assert.equal((await staying.receipt(id)).json().sentBy, sender.replicaIds[0]);
  assert.equal(sender.replicaIds.length, 1);
  assert.equal((await staying.status()).isLeader, true);
});

test("during an outage, writes fail fast and shutdown completes; afterwards the service recovers", async (t) => {
  const { server, a, b } = await startCluster(t);
  await server.kill();
  await server.advance(60_000);
  const write = b.request("POST", "/notifications", { to: "ada", text: "Hello" });
  assert.equal((await advanceWhilePending(server, write)).statusCode, 503);
  assert.equal((await a.status()).isLeader, false);
  await a.close();

  await server.restart();
  await server.advance(60_000);
  const { isLeader, replicas } = await b.status();
  assert.deepEqual({ isLeader, replicas }, { isLeader: true, replicas: ["b"] });
  const id = await b.notify("Hello");
  await server.advance(1000);
  assert.equal((await b.receipt(id)).statusCode, 200);
});

test("a replica that is waiting for ZooKeeper at start-up can be stopped immediately", async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  await server.kill();
  const cancelStart = new AbortController();
  const app = createApp({
    servers: server.connectString,
    instance: { id: "a", address: "127.0.0.1", port: 3000 },
    send: async () => {},
    startSignal: cancelStart.signal,
    clientOptions: server.clientOptions,
    logger: false,
  });
  const cancelled = assert.rejects(async () => app.ready(), { name: "AbortError" });
  await server.advance(1000);
  cancelStart.abort();
  await advanceWhilePending(server, Promise.all([cancelled, app.close()]));
});
