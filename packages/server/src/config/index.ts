// Server configuration: the settings table, and the parser that turns zoo.cfg, the dynamic file and myid into a
// ServerConfig.

export { type ClientConfig, parseClientConfig } from "./client-config.ts";
export { ConfigError, type ConfigProblem, formatProblem } from "./config-error.ts";
export { checkConfluentVariables } from "./confluent-variables.ts";
export { dynamicFileText, withDynamicFile, withOnlyServer } from "./dynamic-file.ts";
export { fourLetterWords } from "./four-letter-words.ts";
export { checkImageVariables } from "./image-variables.ts";
export { isJdkSecurityProperty, isSecuritySetting, isServerProperty } from "./java-properties.ts";
export { compileJavaRegex, compileJavaReplacement, JavaRegexError } from "./java-regex.ts";
export { type EnsembleLink, ensembleLinks, retention } from "./kinds.ts";
export { overridesOf } from "./overrides-of.ts";
export {
  type Override,
  type ParseConfigOptions,
  type ParsedConfig,
  parseConfig,
  type SystemProperty,
} from "./parse-config.ts";
export { type NameMapping, readPrincipal, saslId } from "./principal.ts";
export {
  PropertiesSyntaxError,
  type PropertyEntry,
  parseProperties,
  parseUntrimmedProperties,
  withoutEntries,
} from "./properties.ts";
export type { RateRule } from "./rate-rules.ts";
export type { JaasFile, Logins } from "./reload-jaas.ts";
export { hasClientTls } from "./resolve-client-ports.ts";
export { isOnlyVoter, TRUNCATED_DYNAMIC_FILE } from "./resolve-membership.ts";
export { jaasPath, type KerberosLogin, type QuorumLogin, type SaslLogin } from "./resolve-sasl.ts";
export type { ServerConfig } from "./server-config.ts";
export { serverNamesOf } from "./server-names.ts";
export type { Setting, Status } from "./setting.ts";
export { allSettings, findSetting, shownValue } from "./settings.ts";
export { settingsHelp } from "./settings-help.ts";
export type { TlsSettings } from "./tls-settings.ts";
export type { TokenSettings } from "./token-settings.ts";
