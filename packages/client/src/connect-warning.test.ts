/** The warning of a client that gets no first session. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "@vivarium/core/runtime";
import type { ClientOptions } from "./index.ts";
import { pauseProcess, startNamedServers } from "./testing/harness.ts";
import type { ScriptedServer } from "./testing/scripted-server.ts";

interface Case {
  readonly hosts?: string;
  /** How 10.0.0.1 treats a new client. 10.0.0.2 works, and nothing listens on 10.0.0.9. */
  readonly handshake?: ScriptedServer["handshake"];
  readonly options?: ClientOptions;
  readonly meanwhile?: (rig: Awaited<ReturnType<typeof startNamedServers>>) => unknown;
  readonly warning?: RegExp;
}

const cases: Record<string, Case> = {
  "refused connections": {
    hosts: "10.0.0.9:1,10.0.0.9:2",
    warning: /(10\.0\.0\.9:[12]: [^;]*ECONNREFUSED.*){2}/,
  },
  "an unknown name": { hosts: "typo:2181", warning: /typo:2181: ENOTFOUND/ },
  "a lookup that hangs": { hosts: "slow:2181", warning: /slow:2181: not reached/ },
  "a failed SRV lookup": {
    hosts: "dns-srv://zk.example",
    options: { resolveSrv: () => Promise.reject(new Error("ENODATA")) },
    warning: /dns-srv:\/\/zk\.example: ENODATA/,
  },
  "an SRV lookup that hangs": {
    hosts: "dns-srv://zk.example",
    options: { resolveSrv: () => new Promise(() => undefined) },
    warning: /dns-srv:\/\/zk\.example: no response/,
  },
  "a server without a quorum": { handshake: "closes", warning: /10\.0\.0\.1:2181: .*no quorum/ },
  "a server that hangs": { handshake: "hangs", warning: /10\.0\.0\.1:2181: connected, but no session granted/ },
  "a working server after a refused connection": { hosts: "10.0.0.9:2181,10.0.0.2:2181" },
  "a working server after an unknown name": { hosts: "typo:2181,10.0.0.2:2181" },
  "a server that starts a second late": {
    handshake: "closes",
    async meanwhile({ clock, servers }) {
      await clock.run(1000);
      for (const server of servers) server.handshake = "grants";
    },
  },
  "a blocked event loop": { meanwhile: ({ clock }) => pauseProcess(clock, 5000) },
};

for (const [name, { hosts = "10.0.0.1:2181", handshake = "grants", options, meanwhile, warning }] of Object.entries(
  cases,
)) {
  test(`${name} causes ${warning ? "one" : "no"} warning, in the log or else for the process`, async (t) => {
    const warnings: string[] = [];
    t.mock.method(process, "emitWarning", (message: string) => warnings.push(`process: ${message}`));
    const logger = { ...silentLogger, warn: (message: string) => warnings.push(`log: ${message}`) };
    for (const seed of [1, 2, 3, 4]) {
      const rig = await startNamedServers(30_000);
      (rig.servers[0] as ScriptedServer).handshake = handshake;
      const auth = [{ scheme: "digest", auth: "bob:secret" }];
      // The third client's owner observes the failures itself.
      const clients = [{}, { logger }, { onSessionEvent: () => undefined }].map((reporting) =>
        rig.open(hosts, seed, { auth, ...options, ...reporting }),
      );
      await meanwhile?.(rig);
      await rig.clock.run(4000);
      const reported = warnings.splice(0);
      assert.deepEqual(
        reported.map((text) => text.split(":")[0]),
        warning ? ["process", "log"] : [],
      );
      for (const text of reported) assert.match(text, warning as RegExp);
      assert.doesNotMatch(reported.join(), /secret/);
      await rig.clock.run(60_000);
      assert.deepEqual(warnings, []);
      await Promise.all([...clients.map((zk) => zk.close()), rig.clock.run(1)]);
    }
  });
}
