// What bearer tokens need that a single key cannot say: a server that takes tokens knows from whom, and for whom they are.

import { place, type Readings } from "./readings.ts";

/** A secret that checks tokens can make them too, and `none` is signed by nobody. */
const ALGORITHM = /^(?:[RPE]S(?:256|384|512)|EdDSA|Ed25519)$/;

/** Adds to `errors` what would let in nobody, or anybody. */
export function checkTokens({ file, values, given, errors }: Readings): void {
  const { keys, issuer, audience, algorithms, claims } = values.tokens;
  const refuse = (name: string, message: string, hint: string): void => {
    const value = given.get(name);
    const where = value === undefined ? { file, line: undefined, key: name } : place(value);
    errors.push({ ...where, message, hint });
  };
  if (keys === undefined) {
    const stray = [...given.keys()].find((name) => name.startsWith("token."));
    if (stray !== undefined) {
      refuse(stray, "there are no keys to check tokens with", "Write token.jwks=/etc/zookeeper/jwks.json.");
    }
    return;
  }
  if (issuer === undefined) {
    refuse("token.issuer", "not set, and token.jwks needs it", "Write the claim iss of your tokens.");
  }
  if (audience.length === 0) {
    const hint = "Write the claim aud of tokens for this ensemble; without it those for other services would do here.";
    refuse("token.audience", "not set, and token.jwks needs it", hint);
  }
  const unfit = algorithms.find((algorithm) => !ALGORITHM.test(algorithm));
  if (unfit !== undefined || algorithms.length === 0) {
    refuse("token.algorithms", `"${unfit ?? ""}" is not a safe way to sign tokens`, "Write RS256,ES256, for example.");
  }
  if (claims.length === 0) refuse("token.claims", "names no claim", "Write token.claims=sub.");
}
