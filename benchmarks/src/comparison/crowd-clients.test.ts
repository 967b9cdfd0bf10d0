import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePort, ServerProcess } from "@vivarium/test-support/processes";
import { CrowdClients } from "./crowd-clients.ts";
import { HOST } from "./server-probes.ts";
import { mutualTls } from "./suites/tls.ts";

const DEADLINE_MS = 120_000;

test("the crowd counts expired sessions, and disconnections from a server that was not stopped", async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "crowd-"));
  const [port, secureClientPort] = [await freePort(), await freePort()];
  const settings = { secureClientPort, ...mutualTls("ssl"), "4lw.commands.whitelist": "*" };
  async function start(name: string) {
    const server = new ServerProcess({ port, dataDir: join(directory.path, name), settings });
    await server.waitForMode();
    return server;
  }
  using clients = await CrowdClients.start(directory.path, [{ host: HOST, port: secureClientPort }]);
  async function outcome(deadlineMs = DEADLINE_MS) {
    const { disconnections, expiredSessions, pending } = await clients.untilRecovered(deadlineMs);
    return { disconnections, expiredSessions, pending };
  }

  await using first = await start("data");
  assert.equal((await clients.add([["/"], ["/", "/zookeeper"], ["/"]], DEADLINE_MS)).pending, 0);
  assert.match(await first.fourLetterWord("mntr"), /^zk_ephemerals_count\t3$/m);
  assert.match(await first.fourLetterWord("mntr"), /^zk_watch_count\t4$/m);

  await clients.setMember(0, "stopped");
  await first.stop();
  assert.deepEqual(await outcome(0), { disconnections: 0, expiredSessions: 0, pending: 3 });
  await using second = await start("data");
  await clients.setMember(0, "serving");
  assert.deepEqual(await outcome(), { disconnections: 0, expiredSessions: 0, pending: 0 });

  await second.kill();
  await using _ = await start("empty");
  assert.deepEqual(await outcome(), { disconnections: 3, expiredSessions: 3, pending: 0 });
});
