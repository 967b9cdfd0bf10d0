// The command among strangers who take all that it gives: they are refused before the server lacks something itself.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import net from "node:net";
import { test } from "node:test";
import { startScript } from "../testing/server-script.ts";

const STRANGERS = 300;
/** Beyond what Node.js takes by itself, which differs much between its versions. */
const ADDRESS_SPACE_KIB = 1_020_000;

/** Connects so often, and says nothing. The server closes at once those that it refuses. */
async function connectStrangers(port: number): Promise<net.Socket[]> {
  const sockets = Array.from({ length: STRANGERS }, () => net.connect({ port, host: "127.0.0.1" }));
  await Promise.all(
    sockets.map((socket) => {
      socket.on("error", () => {});
      return Promise.race([once(socket, "connect"), once(socket, "close")]);
    }),
  );
  return sockets;
}

test("with all file descriptors taken by strangers, the log rolls, snapshots are written and nobody is cut off", async (t) => {
  const settings = ["maxClientCnxns=0", "snapCount=50", "autopurge.purgeInterval=1"];
  const { script } = await startScript(t, () => ["ulimit -n 100", "serve"], { settings });
  const client = await script.client();
  const strangers = await connectStrangers(script.port);
  for (let i = 0; i < 400; i++) await client.create(`/n${i}`);
  assert.ok((script.err.match(/snapshot written/g) ?? []).length >= 4, script.err);
  assert.doesNotMatch(script.err, / ERROR |EMFILE/);
  assert.match(script.err, / WARN .*could not accept a connection.*file descriptors.*ulimit -n/);
  assert.ok((script.err.match(/could not accept/g) ?? []).length < 20, "one throttled line");
  for (const stranger of strangers) stranger.destroy();
  await client.close();
});

test("with its address space nearly used up, writes are refused, and the server goes on", {
  skip: process.platform !== "linux",
}, async (t) => {
  const status = execFileSync(process.execPath, ["-p", "fs.readFileSync('/proc/self/status', 'utf8')"]);
  const nodeKib = Number(/VmSize:\s+(\d+)/.exec(String(status))?.[1]);
  const { script } = await startScript(t, () => [`ulimit -v ${nodeKib + ADDRESS_SPACE_KIB}`, "serve"]);
  const client = await script.client();
  const data = new Uint8Array(1_000_000);
  let written = 0;
  const refusal = await (async () => {
    for (; written < 3000; written++) await client.create(`/n${written}`, data);
  })().catch((error: Error) => error);
  assert.match(String(refusal), /QUOTAEXCEEDED|quota/i);
  assert.ok(written > 20, `${written} writes fitted`);
  await client.delete("/n0");
  await client.create("/small");
  assert.match(script.err, / WARN .*no memory left/);
  await client.close();
});
