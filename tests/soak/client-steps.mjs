// The workloads that use @vivarium/client, the recipes and the gateway. They keep no history, so that any growth of this
// process is a leak.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmdirSync } from "node:fs";
import { Agent, request } from "node:https";
import { text as readText } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { ConnectionLossError, CreateMode, connect, json, Perms, READ_ACL_UNSAFE } from "@vivarium/client";
import { AtomicLong, LeaderLatch, Mutex, NodeCache, Queue } from "@vivarium/recipes";
import { DEADLINE_MS, until } from "./until.mjs";

const HOLD_MS = 100;
const codec = json();

function checkValue(name, actual, expected) {
  const problem = actual < expected ? "an acknowledged write was lost" : "a write was applied too often";
  if (actual !== expected) throw new Error(`${name}: ${problem}: expected ${expected}, got ${actual}`);
}

async function retrying(call) {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
    }
  }
}

/** Connects, creates the nodes below /soak, and returns the step function of each workload. */
export async function createSteps({ hosts, gatewayPorts, tls, sasl, lockMarker }) {
  const writableBy = (scheme, id) => [{ perms: Perms.ALL, id: { scheme, id } }, ...READ_ACL_UNSAFE];
  const open = (mechanism) =>
    connect(hosts, {
      tls,
      sasl: { ...sasl, mechanism },
      defaultACL: writableBy("sasl", sasl.user),
      sessionTimeoutMs: DEADLINE_MS,
      requestTimeoutMs: DEADLINE_MS,
      renewSession: false,
      onSessionEvent: () => {},
    });
  const clients = [await open("SCRAM-SHA-256"), await open("DIGEST-MD5")];
  const [zk] = clients;
  for (const path of ["", "/register", "/kazoo", "/lock"]) await zk.create(`/soak${path}`, "0", { idempotent: true });
  await zk.create("/soak/gateway", "0", { acl: writableBy("x509", "CN=application"), idempotent: true });
  return {
    register: register(zk),
    mutex: mutex(clients, lockMarker),
    queue: queue(clients),
    counter: await counter(clients),
    election: election(clients),
    session: session(open),
    gateway: gateway(gatewayPorts, tls),
  };
}

/**
 * Reads the last acknowledged value, and writes the next.
 * @param {import("@vivarium/client").ZooKeeper} zk
 */
function register(zk) {
  const path = "/soak/register";
  let value = 0;
  return async () => {
    checkValue(path, (await retrying(() => zk.getData(path, { codec }))).data, value);
    await retrying(() => zk.setData(path, `${value + 1}`, { version: value, idempotent: true }));
    value++;
  };
}

/** Two sessions compete with kazoo for a lock. The holder creates a directory, which is independent of the servers. */
function mutex(clients, marker) {
  const mutexes = clients.map((zk) => new Mutex(zk, "/soak/lock", { format: "kazoo" }));
  let lastToken = -1;
  const hold = async ({ token }) => {
    assert.ok(!existsSync(marker), "mutual exclusion was violated: the lock has another holder");
    mkdirSync(marker);
    assert.ok(token > lastToken, `the fencing token ${token} follows ${lastToken}`);
    lastToken = token;
    await delay(HOLD_MS);
    rmdirSync(marker);
  };
  return () => Promise.all(mutexes.map((lock) => lock.run(hold)));
}

/** Items arrive once and in order. One always stays in the queue, so that it is exposed to every fault. */
function queue(clients) {
  const [producer, consumer] = clients.map((zk) => new Queue(zk, "/soak/queue", { codec }));
  let next = 0;
  return async () => {
    if (next === 0) await producer.put(0);
    const [item] = await Promise.all([consumer.take(), producer.put(next + 1)]);
    assert.equal(item.value, next, `the queue delivered item ${item.value}, expected ${next}`);
    await item.done();
    next++;
  };
}

/** Concurrent increments count exactly once, and reach a cache. */
async function counter(clients) {
  const path = "/soak/counter";
  const counters = clients.map((zk) => new AtomicLong(zk, path, { format: "kazoo" }));
  const cache = await new NodeCache(clients[1], path, { codec }).start();
  let total = 0;
  return async () => {
    const results = await Promise.all(counters.map((each) => each.increment()));
    total += counters.length;
    checkValue(path, Math.max(...results), total);
    await until(`the cache to show ${total}`, () => cache.value === total, 50);
  };
}

/** The leader stays until the next step, in which a candidate from the other session succeeds it. */
function election(clients) {
  let leader = null;
  let round = 0;
  return async () => {
    const candidate = new LeaderLatch(clients[round++ % clients.length], "/soak/election");
    await candidate.start();
    assert.ok(!(candidate.isLeader && leader?.isLeader), "mutual exclusion was violated: there are two leaders");
    await leader?.close();
    await candidate.waitForLeadership();
    leader = candidate;
  };
}

/** A short session, which leaves an ephemeral node and a watch for the server to remove. */
function session(open) {
  let count = 0;
  return async () => {
    const zk = await open("SCRAM-SHA-256");
    const path = `/soak/session-${count++}`;
    await retrying(() => zk.create(path, null, { mode: CreateMode.EPHEMERAL, idempotent: true }));
    await retrying(() => zk.exists(`${path}-missing`, { watch: () => {} }));
    await zk.close();
  };
}

/** Like `register`, over HTTPS. Each request goes to the next server. */
function gateway(ports, { caFile, certFile, keyFile }) {
  const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => readFileSync(file));
  const agent = new Agent({ ca, cert, key, keepAlive: true });
  let requests = 0;
  /** Returns null if the server is unavailable. */
  const send = async (method, query, headers, body) => {
    const url = `https://127.0.0.1:${ports[requests++ % ports.length]}/v1/nodes/soak/gateway${query}`;
    const outgoing = request(url, { agent, method, headers }).on("error", () => {});
    try {
      const [response] = await once(outgoing.end(body), "response");
      const result = { status: response.statusCode, etag: response.headers.etag, text: await readText(response) };
      return result.status === 503 || result.status === 504 ? null : result;
    } catch (error) {
      if (["ECONNREFUSED", "ECONNRESET", "EPIPE"].includes(error.code)) return null;
      throw error;
    }
  };
  let value = 0;
  return async () => {
    const read = await until("a read through the gateway", () => send("GET", "?linearizable=true"));
    assert.equal(read.status, 200, read.text);
    checkValue("/soak/gateway", Number(read.text), value++);
    let attempts = 0;
    const { status, text } = await until("a write through the gateway", () => {
      attempts++;
      return send("PUT", "", { "if-match": read.etag }, `${value}`);
    });
    // After a retry, 412 means that an earlier attempt was applied. The next read checks that.
    assert.ok(status < 300 || (status === 412 && attempts > 1), text);
  };
}
