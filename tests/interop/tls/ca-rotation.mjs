// Tests the CA rotation in docs/tls.md on a mixed ensemble under load. It must need no restart and no election.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { connect as connectClient } from "../../../packages/client/dist/index.js";
import { Trial } from "../ensembles/scenario.mjs";
import { freePort, sleep, until } from "../lib/net.mjs";
import { temporaryDir } from "../lib/suite.mjs";
import { Authority } from "./certificate-authority.mjs";
import { probe } from "./openssl-probes.mjs";
import { NETTY } from "./stores.mjs";

const kinds = ["vivarium", "apache", "vivarium"];

/** Replaces a file atomically, so that no server reads a partial file. */
function replace(file, ...sources) {
  writeFileSync(`${file}.new`, sources.map((source) => readFileSync(source, "utf8")).join(""));
  renameSync(`${file}.new`, file);
}

/** Connects with the client certificate in `file`, and returns the issuer of the server's certificate. */
async function issuerAt(port, file) {
  const own = { key: readFileSync(file), cert: readFileSync(file) };
  const socket = connect({ host: "127.0.0.1", port, ...own, rejectUnauthorized: false });
  socket.setTimeout(10_000, () => socket.destroy(new Error(`no handshake at port ${port}`)));
  try {
    await once(socket, "secureConnect");
    return socket.getPeerCertificate().issuer.CN;
  } finally {
    socket.destroy();
  }
}

/**
 * Starts writing over TLS, and returns a function that stops the writer and throws its error, if any. The writer trusts
 * only one CA, so it cannot reconnect after the rotation.
 */
async function startWriter(port, { own, authority }) {
  const zk = await connectClient(`127.0.0.1:${port}`, { tls: { caFile: authority, certFile: own, keyFile: own } });
  const path = `/over-tls-${port}`;
  await zk.create(path);
  let isOver = false;
  const writing = async () => {
    for (let version = 0; !isOver; version++) await sleep(20).then(() => zk.setData(path, "", { version }));
    await zk.delete(path);
  };
  const outcome = Promise.allSettled([writing().finally(() => zk.close())]);
  return async () => {
    isOver = true;
    const [{ reason }] = await outcome;
    if (reason !== undefined) throw reason;
  };
}

async function renew(trial, { keys, trusted, old, renewed, securePorts }) {
  const { ensemble } = trial;
  const [before, after] = [await old.issue("client"), await renewed.issue("client")];
  const electionPorts = Object.values(ensemble.serverLines()).map((line) => Number(line.split(":")[2]));
  const everywhere = async (what, ports, isSo) => {
    for (const port of ports) await until(`${what} at port ${port}`, () => isSo(port), { everyMs: 300 });
  };
  const clientsAre = (expected, certificate) =>
    everywhere(
      `a client to be ${expected}`,
      securePorts,
      async (port) => (await probe(port, { certificate })) === expected,
    );
  const epoch = async () => Number((await (await ensemble.leader()).zxid()) >> 32n);
  const firstEpoch = await epoch();
  await clientsAre("served", before);
  const writers = await Promise.all(
    securePorts.map((port) => startWriter(port, { own: before, authority: old.certificate })),
  );

  await trial.step("the new CA is not trusted yet", () => clientsAre("refused", after));
  await trial.step("both CAs are trusted", async () => {
    replace(trusted, old.certificate, renewed.certificate);
    await clientsAre("served", after);
    await clientsAre("served", before);
  });
  await trial.step("the client and election ports present the new certificates", async () => {
    replace(keys, await renewed.issue("server"));
    const ports = [...securePorts, ...electionPorts];
    await everywhere("the new certificate", ports, async (port) => (await issuerAt(port, after)) === "renewed");
  });
  await trial.step("the old CA is no longer trusted", async () => {
    replace(trusted, renewed.certificate);
    await clientsAre("refused", before);
  });
  await trial.step("existing TLS connections were not interrupted", async () => {
    await Promise.all(writers.map((stop) => stop()));
  });
  await trial.step("no election took place", async () => assert.deepEqual(await epoch(), firstEpoch));
  await trial.step("servers reconnect with the new certificates", async () => {
    await trial.killAndRestart(await trial.follower("vivarium"));
    await trial.killAndRestart(await ensemble.leader());
  });
}

export const renewing = {
  title: "the CA of a mixed ensemble is rotated under load",
  async run(options) {
    const dir = temporaryDir(options.t);
    const [keys, trusted] = [join(dir, "server.pem"), join(dir, "trusted.pem")];
    const securePorts = await Promise.all(kinds.map(freePort));
    const config = {
      ...NETTY,
      sslQuorum: true,
      sslQuorumReloadCertFiles: true,
      "client.certReload": true,
      "ssl.keyStore.location": keys,
      "ssl.trustStore.location": trusted,
      "ssl.quorum.keyStore.location": keys,
      "ssl.quorum.trustStore.location": trusted,
    };
    const configOf = ({ sid }) => ({ secureClientPort: securePorts[sid - 1] });
    const trial = new Trial({ kinds, config, configOf, ...options });
    return trial.run(async () => {
      const [old, renewed] = [await Authority.found(dir, "old"), await Authority.found(dir, "renewed")];
      replace(keys, await old.issue("server"));
      replace(trusted, old.certificate);
      await trial.begin([1, 2, 3], ["vivarium", "kazoo"]);
      await renew(trial, { keys, trusted, old, renewed, securePorts });
    });
  },
};
