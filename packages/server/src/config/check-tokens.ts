// Validates the bearer token settings as a group: a server that accepts tokens must know their issuer and audience.

import { type ConfigInput, refuseSetting } from "./config-input.ts";

/**
 * Matches the allowed signature algorithms, which are all asymmetric. A shared secret that verifies tokens can also
 * forge them, and `none` has no signature.
 */
const ALGORITHM = /^(?:[RPE]S(?:256|384|512)|EdDSA|Ed25519)$/;

/** Appends an error for each setting that would reject all tokens or accept the wrong ones. */
export function checkTokens(input: ConfigInput): void {
  const { keys, issuer, audience, algorithms, claims } = input.values.tokens;
  if (keys === undefined) {
    const stray = [...input.given.keys()].find((name) => name.startsWith("token."));
    if (stray !== undefined) {
      refuseSetting(input, stray, "has no effect without token.jwks", "Write token.jwks=/etc/zookeeper/jwks.json.");
    }
    return;
  }
  if (issuer === undefined) {
    refuseSetting(input, "token.issuer", "not set, and token.jwks needs it", "Set it to the iss claim of your tokens.");
  }
  if (audience.length === 0) {
    const hint =
      "Set it to the aud claim of this ensemble's tokens. Otherwise tokens for other services would be accepted.";
    refuseSetting(input, "token.audience", "not set, and token.jwks needs it", hint);
  }
  const disallowed = algorithms.find((algorithm) => !ALGORITHM.test(algorithm));
  if (disallowed !== undefined || algorithms.length === 0) {
    refuseSetting(
      input,
      "token.algorithms",
      `"${disallowed ?? ""}" is not an allowed signature algorithm`,
      "Write RS256,ES256, for example.",
    );
  }
  if (claims.length === 0) refuseSetting(input, "token.claims", "names no claim", "Write token.claims=sub.");
}
