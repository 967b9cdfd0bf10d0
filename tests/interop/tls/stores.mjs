// Keys and certificates for both servers and every client, in the formats that each of them takes, made of the test data of
// room tls. The password is "changeit" everywhere.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../lib/command.mjs";
import { repoDir } from "../lib/paths.mjs";

export const PASSWORD = "changeit";
/** Without this line of zoo.cfg Apache's server has no TLS for clients. */
export const NETTY = { serverCnxnFactory: "org.apache.zookeeper.server.NettyServerCnxnFactory" };
export const testdata = (name) => join(repoDir, "packages", "server", "src", "tls", "testdata", name);

export async function makeP12(owner, file) {
  const from = ["-name", owner, "-in", testdata(`${owner}.pem`)];
  await must("openssl", ["pkcs12", "-export", ...from, "-out", file, "-passout", `pass:${PASSWORD}`]);
}

/** Whoever these certificates belong to: as PEM, and as stores for Java. */
export async function prepareStores(dir) {
  const owners = {};
  for (const name of ["bob", "stranger"]) {
    const pem = testdata(`${name}.pem`);
    const p12 = join(dir, `${name}.p12`);
    const jks = join(dir, `${name}.jks`);
    await makeP12(name, p12);
    const from = ["-srckeystore", p12, "-srcstorepass", PASSWORD];
    const to = ["-destkeystore", jks, "-deststoretype", "JKS", "-deststorepass", PASSWORD];
    await must("keytool", ["-importkeystore", "-noprompt", ...from, ...to]);
    // kazoo wants the key in a file of its own.
    const [key] = readFileSync(pem, "utf8").match(/-----BEGIN PRIVATE KEY.*?END PRIVATE KEY-----\n/s);
    const keyFile = join(dir, `${name}.key`);
    writeFileSync(keyFile, key);
    owners[name] = { pem, p12, jks, keyFile };
  }
  return owners;
}

/** Settings of a store, `ssl.` or `ssl.quorum.`, with its password. */
export function storeSettings(prefix, { keyStore, trustStore }) {
  return {
    [`${prefix}keyStore.location`]: keyStore,
    [`${prefix}keyStore.password`]: PASSWORD,
    [`${prefix}trustStore.location`]: trustStore,
    [`${prefix}trustStore.password`]: PASSWORD,
  };
}
