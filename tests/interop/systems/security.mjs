// What both ends need when a system reaches ZooKeeper over mutual TLS and logs in by SASL.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { NETTY, storeSettings, testdata } from "../tls/stores.mjs";

/**
 * @typedef {object} Security what a system's ZooKeeper client is able to
 * @property {string} about for the table
 * @property {boolean} [tls]
 * @property {boolean} [sasl] then the servers serve nobody who has not logged in
 * @property {{path: string, scheme: string}} [guards] a node that only an identity of this scheme may change afterwards
 */

export const LOGIN = { user: "system", password: "secret" };
export const STORES = { keyStore: testdata("server.p12"), trustStore: testdata("trust.jks") };

function jaasProperties(dir, section, options) {
  const file = join(dir, `${section}.jaas`);
  writeFileSync(file, `${section} { org.apache.zookeeper.server.auth.DigestLoginModule required ${options}; };`);
  // In FIPS mode Apache's code has no DIGEST-MD5.
  return { "java.security.auth.login.config": file, "zookeeper.fips-mode": false };
}

/** Lines of zoo.cfg and Java properties, the same for both kinds of servers. */
export function serverSettings(security, dir) {
  const tls = { ...NETTY, ...storeSettings("ssl.", STORES), "ssl.enabledProtocols": "TLSv1.2,TLSv1.3" };
  const sasl = {
    "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    sessionRequireClientSASLAuth: true,
  };
  return {
    config: { ...(security?.tls && tls), ...(security?.sasl && sasl) },
    properties: security?.sasl ? jaasProperties(dir, "Server", `user_${LOGIN.user}="${LOGIN.password}"`) : {},
  };
}

/** Java properties of a program that has Apache's client in it. */
export function clientProperties(dir) {
  return {
    "zookeeper.client.secure": true,
    "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
    ...storeSettings("zookeeper.ssl.", STORES),
    ...jaasProperties(dir, "Client", `username="${LOGIN.user}" password="${LOGIN.password}"`),
  };
}
