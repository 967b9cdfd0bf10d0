// The two servers, each in an empty directory in memory and with the same settings.

import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startApache } from "../lib/apache.mjs";
import { superProperties } from "../lib/dump-tree.mjs";
import { freePort } from "../lib/net.mjs";
import { RawClient } from "../lib/raw-client.mjs";
import { startVivarium } from "../lib/vivarium.mjs";

const starters = { apache: startApache, vivarium: startVivarium };

export const serverNames = Object.keys(starters);

const config = {
  tickTime: 200,
  minSessionTimeout: 1000,
  maxSessionTimeout: 120_000,
  maxClientCnxns: 0,
  preAllocSize: 64,
};

/** Nothing that happens by itself, except the expiry of sessions that ask for it. */
const plain = { ...superProperties, "zookeeper.forceSync": "no", "znode.container.checkIntervalMs": 3_600_000 };

const features = { "zookeeper.extendedTypesEnabled": "true", "zookeeper.enforceQuota": "true" };

/** What a member of an ensemble has beyond that; only the first of its `members` ever starts. */
async function ensembleConfig(members) {
  const lines = {};
  for (let id = 1; id <= members; id++) lines[`server.${id}`] = `127.0.0.1:${await freePort()}:${await freePort()}`;
  return { standaloneEnabled: false, initLimit: 20, syncLimit: 10, ...lines };
}

/** A data directory with a little in it, the same for both servers; made once. */
let known;

async function knownData() {
  known ??= makeKnownData();
  return known;
}

async function makeKnownData() {
  const { server, parent } = await launch("apache", {});
  const client = await RawClient.connect({ port: server.port, timeOut: 60_000 });
  for (const path of ["/known", "/known/child"]) await client.ask("create", { path, data: Buffer.from(path) });
  await client.close();
  await server.stop();
  process.once("exit", () => rmSync(parent, { recursive: true, force: true }));
  return server.dataDir;
}

async function launch(name, { config: more = {}, properties = {}, data }) {
  const parent = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), `differential-${name}-`));
  const dataDir = join(parent, "data");
  if (data !== undefined) cpSync(join(data, "version-2"), join(dataDir, "version-2"), { recursive: true });
  if (more.initLimit !== undefined) {
    mkdirSync(dataDir, { recursive: true });
    writeFileSync(join(dataDir, "myid"), "1\n");
  }
  const server = await starters[name]({
    dataDir,
    // Session passwords are compared with Apache's.
    config: { ...config, "session.passwords": "computed", ...more },
    properties: { ...plain, ...properties },
  });
  return { server, parent };
}

/**
 * @typedef {object} Settings
 * @property {boolean} [isPlain] features that are off by default stay off
 * @property {Record<string, string | number>} [properties]
 * @property {Record<string, string | number | boolean>} [config] further lines of zoo.cfg
 * @property {"standalone" | "leader" | "reader"} [role] a leader has no followers; a reader has found no leader, and
 *   serves what `knownData` holds to clients that only read. Default standalone.
 */

/**
 * Starts one server by its name; `remove` stops it and deletes its directory.
 * @param {string} name
 * @param {Settings} [settings]
 */
export async function start(name, { isPlain = false, properties = {}, config: more = {}, role = "standalone" } = {}) {
  const members = { standalone: 0, leader: 1, reader: 2 }[role];
  const { server, parent } = await launch(name, {
    config: { ...(members > 0 ? await ensembleConfig(members) : {}), ...more },
    properties: { ...(isPlain ? {} : features), ...properties },
    data: role === "reader" ? await knownData() : undefined,
  });
  return {
    server,
    remove: async () => {
      await server.kill();
      rmSync(parent, { recursive: true, force: true });
    },
  };
}
