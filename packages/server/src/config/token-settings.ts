// Settings for the `token` scheme: JSON Web Tokens in auth packets (RFC 7519, RFC 7517, RFC 8725). Apache ZooKeeper has
// no equivalent.

import { integer, list, strictFlag, word } from "./kinds.ts";
import { optional, type ValuesOf, withDefault } from "./setting.ts";

export const tokenSettings = {
  keys: optional("token.jwks", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "JWKS file with the token issuer's public keys. It is reloaded when it changes. If unset, the token scheme is disabled.",
  }),
  issuer: optional("token.issuer", {
    form: "zoo.cfg",
    kind: word("issuer"),
    doc: "Required value of a token's iss claim. It must match exactly.",
  }),
  audience: withDefault("token.audience", {
    form: "zoo.cfg",
    kind: list,
    default: "",
    doc: "Accepted audiences, separated by commas. A token's aud claim must contain one of them.",
  }),
  algorithms: withDefault("token.algorithms", {
    form: "zoo.cfg",
    kind: list,
    default: "RS256,ES256,EdDSA",
    doc: "Accepted signature algorithms, separated by commas: RS, PS or ES followed by 256, 384 or 512, and EdDSA.",
  }),
  claims: withDefault("token.claims", {
    form: "zoo.cfg",
    kind: list,
    default: "sub",
    doc: "Claims that become identities, separated by commas. The first is the user name. The others give IDs such as token:groups=admins. Use dots for nested claims, as in realm_access.roles.",
  }),
  superUser: optional("token.superUser", {
    form: "zoo.cfg",
    kind: word("id"),
    doc: "The token ID of the superuser, who bypasses all ACLs. Example: groups=admins.",
  }),
  clockToleranceSec: withDefault("token.clockTolerance", {
    form: "zoo.cfg",
    kind: integer({ min: 0, max: 3600, unit: "s" }),
    default: "30",
    doc: "Allowed clock skew between the token issuer and this server.",
  }),
  ignoreExpired: withDefault("token.ignoreExpired", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Ignores an expired token instead of ending the session. The token grants no identity. Use it for clients that resend all their previous tokens on every connection, as the Java, C and Python clients do.",
  }),
};

/** The settings of the `token` scheme. */
export type TokenSettings = ValuesOf<typeof tokenSettings>;
