import type { ServerConfig } from "../config/index.ts";

/**
 * Returns the schemes required by `sessionRequireClientSASLAuth` or `enforce.auth.schemes`. A caller must authenticate
 * with at least one of them. The rule applies to requests, four-letter words and admin commands.
 *
 * @returns null if the server does not require authentication
 */
export function requiredSchemes(config: ServerConfig): ReadonlySet<string> | null {
  if (config.saslRequired) return new Set(["sasl"]);
  return config.enforceAuthEnabled ? new Set(config.enforceAuthSchemes) : null;
}
