// Bitnami's ZooKeeper image turns environment variables into security settings. Vivarium does not, so it refuses to
// start if such a variable enables a security feature that the configuration leaves disabled.

import type { ConfigProblem } from "./config-error.ts";
import type { ServerConfig } from "./server-config.ts";

interface ImageVariable {
  readonly name: string;
  /** The values that request the protection. */
  readonly requestedBy: RegExp;
  readonly isMetBy: (config: ServerConfig) => boolean;
  /** The settings that provide the protection in Vivarium. */
  readonly settings: string;
}

const YES = /^(?:yes|true|1)$/i;
const NO = /^(?:no|false|0)$/i;

/** Whether every client must log in with SASL. */
export const requiresSasl = (config: ServerConfig): boolean =>
  config.saslRequired || (config.enforceAuthEnabled && config.enforceAuthSchemes.join() === "sasl");

const VARIABLES: readonly ImageVariable[] = [
  {
    name: "ZOO_ENABLE_AUTH",
    requestedBy: YES,
    isMetBy: requiresSasl,
    settings: "sessionRequireClientSASLAuth=true and java.security.auth.login.config",
  },
  {
    name: "ALLOW_ANONYMOUS_LOGIN",
    requestedBy: NO,
    isMetBy: requiresSasl,
    settings: "sessionRequireClientSASLAuth=true and java.security.auth.login.config",
  },
  {
    name: "ZOO_ENABLE_QUORUM_AUTH",
    requestedBy: YES,
    isMetBy: (config) => config.quorumServerRequiresSasl,
    settings: "quorum.auth.enableSasl, quorum.auth.learnerRequireSasl and quorum.auth.serverRequireSasl to true",
  },
  {
    name: "ZOO_TLS_CLIENT_ENABLE",
    requestedBy: YES,
    isMetBy: (config) => config.secureClientPort !== undefined,
    settings: "secureClientPort, ssl.keyStore.location and ssl.trustStore.location",
  },
  {
    name: "ZOO_TLS_QUORUM_ENABLE",
    requestedBy: YES,
    isMetBy: (config) => config.sslQuorum,
    settings: "sslQuorum=true, ssl.quorum.keyStore.location and ssl.quorum.trustStore.location",
  },
  {
    name: "ZOO_TLS_CLIENT_AUTH",
    requestedBy: /^need$/i,
    isMetBy: (config) => config.clientTls.clientAuth === "need",
    settings: "ssl.clientAuth=need",
  },
  {
    name: "ZOO_TLS_QUORUM_CLIENT_AUTH",
    requestedBy: /^need$/i,
    isMetBy: (config) => config.peerTls.clientAuth === "need",
    settings: "ssl.quorum.clientAuth=need",
  },
  {
    name: "ZOO_ENABLE_ADMIN_SERVER",
    requestedBy: NO,
    isMetBy: (config) => !config.adminEnabled,
    settings: "admin.enableServer=false (in the image: ZOO_ADMINSERVER_ENABLED=false)",
  },
];

/** Returns an error for each variable that asks for a protection that `config` does not provide. */
export function checkImageVariables(
  environment: Readonly<Record<string, string | undefined>>,
  config: ServerConfig,
): ConfigProblem[] {
  return VARIABLES.filter(
    ({ name, requestedBy, isMetBy }) => requestedBy.test(environment[name]?.trim() ?? "") && !isMetBy(config),
  ).map(({ name, settings }) => ({
    file: undefined,
    line: undefined,
    key: `${name}=${environment[name]}`,
    message: "this variable of Bitnami's image asks for a protection that the configuration does not provide",
    hint: `Set ${settings} in zoo.cfg or ZOO_CFG_EXTRA, or unset the variable.`,
  }));
}
