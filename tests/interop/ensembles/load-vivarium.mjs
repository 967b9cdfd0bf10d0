// The load generator for @vivarium/client. Arguments: servers, root path, session timeout in ms, and optionally
// the URL of another release of the client. load.mjs describes the protocol.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const [servers, root, timeoutMs, clientUrl] = process.argv.slice(2);
/** @type {typeof import("@vivarium/client")} */
const client = await (clientUrl ? import(clientUrl) : import("../../../packages/client/src/index.ts"));
const { CreateMode, connect, NodeExistsError, RequestError } = client;
const print = (line) => process.stdout.write(`${line}\n`);
let paused = false;
let ended = false;

/** @param {import("@vivarium/client").ZooKeeper} zk */
function listen(zk, name) {
  zk.onSessionEvent(({ type }) => {
    if (type === "suspended") print("lost");
    if (type === "expired" || type === "authFailed") print(`fail the session of the ${name}: ${type}`);
  });
}

/** Retries a call after a connection loss. Any other error is a failure. */
async function withRetry(action) {
  for (;;) {
    try {
      return await action();
    } catch (error) {
      if (!(error instanceof RequestError && error.code === -4)) throw error;
      print("retry");
      await sleep(50);
    }
  }
}

const ignoreNodeExists = (error) => {
  if (!(error instanceof NodeExistsError)) throw error;
};

const options = { sessionTimeoutMs: Number(timeoutMs), renewSession: false, backoff: { firstMs: 50, maxMs: 500 } };
const writer = await connect(servers, options);
const reader = await connect(servers, options);
listen(writer, "writer");
listen(reader, "reader");
await writer.ensurePath(root);
await writer.create(`${root}/last`, "0", { idempotent: true }).catch(ignoreNodeExists);
await writer.create(`${root}/alive`, "", { mode: CreateMode.EPHEMERAL, idempotent: true }).catch(ignoreNodeExists);
print(`session ${writer.session.id.toString(16)}`);

createInterface({ input: process.stdin }).on("line", (command) => {
  if (command === "pause") paused = true;
  if (command === "resume") paused = false;
  if (command === "end") ended = true;
});

async function iterate(i, lastReadValue) {
  if (i % 5 === 0) await withRetry(() => writer.create(`${root}/n-${i}`, String(i)).catch(ignoreNodeExists));
  await withRetry(() => writer.setData(`${root}/last`, String(i)));
  print(`ack ${i}`);
  const unsyncedValue = Number((await withRetry(() => reader.getData(`${root}/last`))).data.toString());
  if (unsyncedValue < lastReadValue) print(`stale ${unsyncedValue} read after ${lastReadValue}`);
  await withRetry(() => reader.sync(`${root}/last`));
  const syncedValue = Number((await withRetry(() => reader.getData(`${root}/last`))).data.toString());
  if (syncedValue < i)
    print(`unsynced ${reader.server.split(":").at(-1)} ${syncedValue} read after sync when ${i} was written`);
  return syncedValue;
}

try {
  for (let i = 1, lastReadValue = 0; !ended;) {
    if (paused) {
      print(`paused ${i - 1}`);
      while (paused && !ended) await sleep(20);
    } else lastReadValue = await iterate(i++, lastReadValue);
    await sleep(15);
  }
  await Promise.all([writer.close(), reader.close()]);
  print("ended");
  process.exit(0);
} catch (error) {
  print(`fail ${String(error?.stack ?? error).replaceAll("\n", " ")}`);
  process.exit(1);
}
