import type { ServerConfig } from "../config/index.ts";

/**
 * The schemes of which a caller needs at least one identity before it is served: `sessionRequireClientSASLAuth`, or
 * `enforce.auth.schemes`. Requests, four-letter words and admin commands all take the rule from here.
 *
 * @returns null if the server does not require authentication
 */
export function requiredSchemes(config: ServerConfig): ReadonlySet<string> | null {
  if (config.saslRequired) return new Set(["sasl"]);
  return config.enforceAuthEnabled ? new Set(config.enforceAuthSchemes) : null;
}
