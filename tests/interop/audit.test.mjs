// Compares the audit logs of Apache and Vivarium after the same operations. Timestamps and session IDs are ignored. So
// is the order of a client's identities and of the ephemeral nodes deleted with a session, because Apache keeps both in
// hash tables.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { acl, CREATOR_ALL_ACL, CreateMode, connect, OPEN_ACL_UNSAFE } from "../../packages/client/dist/index.js";
import { servers } from "./lib/suite.mjs";

/** Performs every kind of write, both successful and rejected. */
async function script(address) {
  const zk = await connect(address, { auth: [{ scheme: "digest", auth: "bob:secret" }] });
  const other = await connect(address);
  const refused = (promise) =>
    promise.then(
      () => Promise.reject(new Error("expected the request to be rejected")),
      () => undefined,
    );
  for (const mode of Object.values(CreateMode)) {
    const ttlMs = mode > CreateMode.CONTAINER ? 60_000 : undefined;
    await zk.create(`/mode-${mode}-`, "", { mode, ttlMs });
  }
  await zk.create("/mine", "", { acl: CREATOR_ALL_ACL });
  await refused(zk.create("/mine"));
  await refused(zk.create("/none/where"));
  await refused(other.setData("/mine", "x"));
  await refused(other.create("/mine/child"));
  await refused(other.setACL("/mine", OPEN_ACL_UNSAFE));
  await zk.setData("/mine", "x");
  await zk.setACL("/mine", [...OPEN_ACL_UNSAFE, acl("ip", "127.0.0.1", "cr")]);
  await refused(zk.setData("/mine", "x", { version: 7 }));
  await zk
    .multi()
    .create("/m", "")
    .setData("/m", "1")
    .check("/m", { version: 1 })
    .create("/m/s-", "", { mode: 2 })
    .commit();
  await refused(zk.multi().delete("/m").create("/n", "").commit());
  await zk.delete("/m/s-0000000000");
  await zk.delete("/m");
  await zk.getData("/mine");
  await refused(zk.reconfig({ joining: ["server.9=h:1:2;3"] }));
  await other.create("/ephemeral", "", { mode: CreateMode.EPHEMERAL });
  await other.close();
  await zk.close();
}

async function linesOf(name) {
  const properties = { "zookeeper.audit.enable": true, "zookeeper.extendedTypesEnabled": true };
  const server = await servers[name]({
    config: { tickTime: 500 },
    properties: { ...properties, "org.slf4j.simpleLogger.log.org.apache.zookeeper.audit": "info" },
  });
  try {
    await script(server.hostPort);
    await server.stop();
    return name === "apache" ? apacheLines(server.output) : ownLines(server.output);
  } finally {
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

const apacheLines = (output) =>
  [...output.matchAll(/Slf4jAuditLogger - (.*)$/gm)].map(([, line]) => comparable(line.split("\t").join(" ")));

/** Vivarium logs the same fields after the message "audit". */
const ownLines = (output) =>
  [...output.matchAll(/ audit {2}(.*)$/gm)].map(([, line]) => comparable(line.replace(/="([^"]*)"/g, "=$1")));

const comparable = (line) =>
  line
    .replace(/0x[0-9a-f]+/, "(session)")
    .replace(/(?<=user=)\S+/, (names) => names.split(",").sort().join(","))
    .replace(/(?<=OrExpire znode=)\S+/, "(ephemeral node)");

test("the audit log matches Apache's line by line", async () => {
  const [theirs, own] = [await linesOf("apache"), await linesOf("vivarium")];
  assert.ok(theirs.length >= 20, `expected at least 20 lines from Apache, got ${theirs.length}`);
  assert.deepEqual(own, theirs);
});
