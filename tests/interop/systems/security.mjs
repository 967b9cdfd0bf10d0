// Client and server settings for systems that connect to ZooKeeper with mutual TLS and SASL.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { NETTY, storeSettings, testdata } from "../tls/stores.mjs";

/**
 * @typedef {object} Security The security features that a system's ZooKeeper client supports.
 * @property {string} about the description in the results table
 * @property {boolean} [tls]
 * @property {boolean} [sasl] if set, the servers require SASL authentication
 * @property {{path: string, scheme: string}} [guards] a node that the system must protect with an ACL of this scheme
 */

export const LOGIN = { user: "system", password: "secret" };
export const STORES = { keyStore: testdata("server.p12"), trustStore: testdata("trust.jks") };

function jaasProperties(dir, section, options) {
  const file = join(dir, `${section}.jaas`);
  writeFileSync(file, `${section} { org.apache.zookeeper.server.auth.DigestLoginModule required ${options}; };`);
  // Apache disables DIGEST-MD5 in FIPS mode.
  return { "java.security.auth.login.config": file, "zookeeper.fips-mode": false };
}

/** Returns the zoo.cfg settings and system properties, which are the same for Apache and Vivarium. */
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

/** Returns the system properties for a program that uses Apache's Java client. */
export function clientProperties(dir) {
  return {
    "zookeeper.client.secure": true,
    "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
    ...storeSettings("zookeeper.ssl.", STORES),
    ...jaasProperties(dir, "Client", `username="${LOGIN.user}" password="${LOGIN.password}"`),
  };
}
