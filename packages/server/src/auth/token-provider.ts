/**
 * "token": who shows a JSON Web Token that a known issuer has signed for this ensemble is whom its claims name. The issuer is
 * asked nothing: its public keys are in a file. What a token proves ends with it.
 *
 *   {"sub": "alice", "groups": ["admins"]} ─► token:alice, token:groups=admins
 *
 * Source: RFC 7519, RFC 7517, RFC 8725 (which is why algorithms are named by the server and never taken from the token).
 */

import type { Id } from "@vivarium/core/protocol";
import type { Clock, Logger } from "@vivarium/core/runtime";
import { errors, type JWTPayload, type JWTVerifyGetKey, type JWTVerifyOptions, jwtVerify } from "jose";
import { ConfigError, type ServerConfig, type TokenSettings } from "../config/index.ts";
import type { AuthProvider, Proof } from "../tree/index.ts";
import { TokenKeys } from "./token-keys.ts";

/** Longer ones are refused unread. */
const MAX_TOKEN_BYTES = 64 * 1024;

export interface TokenProviderOptions {
  readonly settings: TokenSettings;
  readonly keys: TokenKeys;
  readonly clock: Pick<Clock, "wallMs">;
}

export class TokenProvider implements AuthProvider {
  readonly scheme = "token";
  readonly isAuthenticated = true;
  readonly isLiteral = true;
  readonly #options: TokenProviderOptions;

  constructor(options: TokenProviderOptions) {
    this.#options = options;
  }

  /** @throws ConfigError when there are no keys to be had */
  static async open(config: ServerConfig, { clock, logger }: { clock: Clock; logger: Logger }): Promise<TokenProvider> {
    const { tokens: settings, file } = config;
    const keyFile = settings.keys ?? "";
    try {
      const keys = await TokenKeys.open({ file: keyFile, warn: (message, fields) => logger.warn(message, fields) });
      return new TokenProvider({ settings, keys, clock });
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      const message = `${keyFile} cannot be used: ${error.message}`;
      const hint = 'Write the issuer\'s public keys there, {"keys":[...]}: what its jwks_uri answers.';
      throw new ConfigError([{ file, line: undefined, key: "token.jwks", message, hint }]);
    }
  }

  /** Proofs that end are made by `authenticateAsync`. */
  authenticate(): undefined {
    return undefined;
  }

  /** @throws Error that says why the token is refused, without a word of it */
  async authenticateAsync(auth: Uint8Array): Promise<Proof> {
    if (auth.length > MAX_TOKEN_BYTES) throw new Error(`a token of ${auth.length} bytes`);
    const { settings, keys, clock } = this.#options;
    const { issuer = "", audience, algorithms, clockToleranceSec: clockTolerance } = settings;
    try {
      const { payload } = await verify(Buffer.from(auth).toString("latin1").trim(), await keys.current(), {
        issuer,
        audience: [...audience],
        algorithms: [...algorithms],
        clockTolerance,
        requiredClaims: ["exp"],
        currentDate: new Date(clock.wallMs()),
      });
      return { ids: this.#idsOf(payload), untilMs: ((payload.exp ?? 0) + clockTolerance) * 1000 };
    } catch (error) {
      if (error instanceof errors.JWTExpired && settings.ignoreExpired) return { ids: [] };
      throw explained(error);
    }
  }

  #idsOf(payload: JWTPayload): Id[] {
    const { claims, superUser } = this.#options.settings;
    const names = claims.flatMap((claim, index) => {
      const values = textsOf(payload, claim);
      if (index > 0) return values.map((value) => `${claim}=${value}`);
      const [name] = values;
      if (name === undefined || name === "") throw new Error(`the token has no claim ${claim}, which names its user`);
      // A user who may choose his name must not choose that of a group.
      if (claims.some((other) => name.startsWith(`${other}=`))) throw new Error("a user is called like a group");
      return [name];
    });
    const ids = names.map((id) => ({ scheme: this.scheme, id }));
    return superUser !== undefined && names.includes(superUser) ? [{ scheme: "super", id: "" }, ...ids] : ids;
  }

  isValid(expression: string): boolean {
    return expression !== "";
  }

  matches(id: string, expression: string): boolean {
    return id === expression;
  }

  userName(id: string): string {
    return id;
  }
}

/** A token need not name its key, and while keys are exchanged several may fit: the library leaves it to us to try each. */
async function verify(token: string, keys: JWTVerifyGetKey, options: JWTVerifyOptions) {
  try {
    return await jwtVerify(token, keys, options);
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return await jwtVerify(token, key, options);
      } catch (refusal) {
        if (!(refusal instanceof errors.JWSSignatureVerificationFailed)) throw refusal;
      }
    }
    throw new errors.JWKSNoMatchingKey();
  }
}

/** A claim by its whole name, "https://example.com/groups", or by its way, "realm_access.roles". */
function textsOf(payload: JWTPayload, claim: string): string[] {
  let value: unknown = payload;
  for (const part of Object.hasOwn(payload, claim) ? [claim] : claim.split(".")) {
    const isThere = typeof value === "object" && value !== null && Object.hasOwn(value, part);
    value = isThere ? (value as Record<string, unknown>)[part] : undefined;
  }
  return [value].flat().filter((one) => typeof one === "string");
}

/** What the library finds wrong, and what to do where that is not plain. */
function explained(error: unknown): unknown {
  if (error instanceof errors.JWKSNoMatchingKey) return new Error("no key in token.jwks has signed it");
  if (error instanceof errors.JWTExpired) return new Error("it has expired: its client has to send a fresh one");
  if (error instanceof errors.JOSEAlgNotAllowed) return new Error("it is signed in a way that token.algorithms lacks");
  return error;
}
