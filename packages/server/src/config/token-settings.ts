// Settings for the `token` scheme: JSON Web Tokens in auth packets (RFC 7519, RFC 7517, RFC 8725). Apache ZooKeeper has
// no equivalent.

import { integer, list, strictFlag, word } from "./kinds.ts";
import { optional, type ValuesOf, withDefault } from "./setting.ts";

export const tokenSettings = {
  keys: optional("token.jwks", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "JWKS file with the token issuer's public keys. It is reloaded when it changes. If unset, the token scheme is disabled.",
    whenToChange: "Set it to authenticate clients with tokens from an identity provider.",
  }),
  issuer: optional("token.issuer", {
    form: "zoo.cfg",
    kind: word("issuer"),
    doc: "Required value of a token's iss claim. It must match exactly.",
    whenToChange: "Set it together with token.jwks.",
  }),
  audience: withDefault("token.audience", {
    form: "zoo.cfg",
    kind: list,
    default: "",
    doc: "Accepted audiences, separated by commas. A token's aud claim must contain one of them.",
    whenToChange: "Set it together with token.jwks, so that tokens for other services are refused.",
  }),
  algorithms: withDefault("token.algorithms", {
    form: "zoo.cfg",
    kind: list,
    default: "RS256,ES256,EdDSA",
    doc: "Accepted signature algorithms, separated by commas: RS, PS or ES followed by 256, 384 or 512, and EdDSA.",
    whenToChange: "Change it if your issuer signs with another algorithm, or to accept only the one that it uses.",
  }),
  claims: withDefault("token.claims", {
    form: "zoo.cfg",
    kind: list,
    default: "sub",
    doc: "Claims that become identities, separated by commas. The first is the user name. The others give IDs such as token:groups=admins. Use dots for nested claims, as in realm_access.roles.",
    whenToChange: "Change it if ACLs should name groups or roles, or if the user name is in another claim.",
  }),
  superUser: optional("token.superUser", {
    form: "zoo.cfg",
    kind: word("id"),
    doc: "The token ID of the superuser, who bypasses all ACLs. Example: groups=admins.",
    whenToChange: "Set it if administrators authenticate with tokens.",
  }),
  clockToleranceSec: withDefault("token.clockTolerance", {
    form: "zoo.cfg",
    kind: integer({ min: 0, max: 3600, unit: "s" }),
    default: "30",
    doc: "Allowed clock skew between the token issuer and this server.",
    whenToChange: "Raise it if valid tokens are refused because the clocks differ.",
  }),
  ignoreExpired: withDefault("token.ignoreExpired", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Ignores an expired token instead of ending the session. The token grants no identity.",
    whenToChange:
      "Enable it for clients that resend all their previous tokens on every connection, as the Java, C and Python clients do.",
  }),
};

/** The settings of the `token` scheme. */
export type TokenSettings = ValuesOf<typeof tokenSettings>;
