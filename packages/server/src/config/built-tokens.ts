// Settings of the scheme token: JSON Web Tokens in auth packets. All are Vivarium's own. Facts: RFC 7519, RFC 7517, RFC 8725.

import { integer, list, strictFlag, word } from "./kinds.ts";
import { built, optional, type ValuesOf } from "./setting.ts";

export const tokenSettings = {
  keys: optional("token.jwks", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "The public keys of whoever issues tokens, as JWKS. Read again when it changes. Left out: no scheme token.",
  }),
  issuer: optional("token.issuer", {
    form: "zoo.cfg",
    kind: word("issuer"),
    doc: "The claim iss that a token must have, letter by letter.",
  }),
  audience: built("token.audience", {
    form: "zoo.cfg",
    kind: list,
    default: "",
    doc: "Names of this ensemble, of which the claim aud of a token must have one, separated by commas.",
  }),
  algorithms: built("token.algorithms", {
    form: "zoo.cfg",
    kind: list,
    default: "RS256,ES256,EdDSA",
    doc: "How tokens may be signed, separated by commas: RS, PS or ES with 256, 384 or 512, and EdDSA.",
  }),
  claims: built("token.claims", {
    form: "zoo.cfg",
    kind: list,
    default: "sub",
    doc: "The claim that names the user, then others that are ids too, as token:groups=admins. realm_access.roles lies deeper.",
  }),
  superUser: optional("token.superUser", {
    form: "zoo.cfg",
    kind: word("id"),
    doc: "The id to whom no ACL applies, for example groups=admins.",
  }),
  clockToleranceSec: built("token.clockTolerance", {
    form: "zoo.cfg",
    kind: integer({ min: 0, max: 3600, unit: "s" }),
    default: "30",
    doc: "How far the issuer's clock may be from this server's.",
  }),
  ignoreExpired: built("token.ignoreExpired", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "An expired token proves nothing, and does not end the session. For clients that send on each connection all tokens they ever had, as those of Java, C and Python do.",
  }),
};

/** Whose tokens count, and what they say. */
export type TokenSettings = ValuesOf<typeof tokenSettings>;
