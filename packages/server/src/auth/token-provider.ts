import type { Clock, Logger } from "@vivarium/core/runtime";
import { errors, type JWTPayload, type JWTVerifyGetKey, type JWTVerifyOptions, jwtVerify } from "jose";
import { ConfigError, type ServerConfig, type TokenSettings } from "../config/index.ts";
import type { AuthId, AuthProvider, AuthResult } from "../tree/index.ts";
import { TokenKeys } from "./token-keys.ts";

/** Longer tokens are rejected without being parsed. */
const MAX_TOKEN_BYTES = 64 * 1024;

export interface TokenProviderOptions {
  readonly settings: TokenSettings;
  readonly keys: TokenKeys;
  readonly clock: Pick<Clock, "wallMs">;
}

/**
 * The `token` scheme. It authenticates a client by a JSON Web Token that a trusted issuer signed for this ensemble. The
 * claims become identities, which expire with the token. The issuer is never contacted: its public keys are read from a
 * file.
 *
 *   {"sub": "alice", "groups": ["admins"]} ─► token:alice, token:groups=admins
 *
 * See RFC 7519 and RFC 7517. As RFC 8725 requires, the server's configuration decides which algorithms are allowed.
 */
export class TokenProvider implements AuthProvider {
  readonly scheme = "token";
  readonly isAuthenticated = true;
  readonly isLiteral = true;
  readonly #options: TokenProviderOptions;

  constructor(options: TokenProviderOptions) {
    this.#options = options;
  }

  /** @throws ConfigError if the keys cannot be loaded */
  static async open(config: ServerConfig, { clock, logger }: { clock: Clock; logger: Logger }): Promise<TokenProvider> {
    const { tokens: settings, file } = config;
    const keyFile = settings.keys ?? "";
    try {
      const keys = await TokenKeys.open({ file: keyFile, warn: (message, fields) => logger.warn(message, fields) });
      return new TokenProvider({ settings, keys, clock });
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      const message = `${keyFile} cannot be used: ${error.message}`;
      const hint = 'Save the issuer\'s public keys there: the {"keys":[...]} document at its jwks_uri.';
      throw new ConfigError([{ file, line: undefined, key: "token.jwks", message, hint }]);
    }
  }

  /** Unused: token verification is asynchronous and yields an expiry time, so it is done in `authenticateAsync`. */
  authenticate(): undefined {
    return undefined;
  }

  /** @throws Error with the reason for the rejection. The message never quotes the token. */
  async authenticateAsync(auth: Uint8Array): Promise<AuthResult> {
    if (auth.length > MAX_TOKEN_BYTES)
      throw new Error(`the token has ${auth.length} bytes; the limit is ${MAX_TOKEN_BYTES}`);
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
      throw translateError(error);
    }
  }

  #idsOf(payload: JWTPayload): AuthId[] {
    const { claims, superUser } = this.#options.settings;
    const names = claims.flatMap((claim, index) => {
      const values = claimValues(payload, claim);
      if (index > 0) return values.map((value) => `${claim}=${value}`);
      const [name] = values;
      if (name === undefined || name === "") throw new Error(`the token has no claim ${claim}, which names its user`);
      // Otherwise a user who can choose a name could impersonate a group.
      if (claims.some((other) => name.startsWith(`${other}=`)))
        throw new Error("the user name has the form of a group identity (claim=value)");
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

/**
 * Verifies a token against every key that may have signed it. A token need not name its key, so several keys can match
 * during key rotation, and the jose library leaves it to the caller to try each.
 */
async function verify(token: string, keys: JWTVerifyGetKey, options: JWTVerifyOptions) {
  try {
    return await jwtVerify(token, keys, options);
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return await jwtVerify(token, key, options);
      } catch (failure) {
        if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure;
      }
    }
    throw new errors.JWKSNoMatchingKey();
  }
}

/**
 * Returns the string values of a claim, given by its literal name ("https://example.com/groups") or a dotted path
 * ("realm_access.roles").
 */
function claimValues(payload: JWTPayload, claim: string): string[] {
  let value: unknown = payload;
  for (const part of Object.hasOwn(payload, claim) ? [claim] : claim.split(".")) {
    const exists = typeof value === "object" && value !== null && Object.hasOwn(value, part);
    value = exists ? (value as Record<string, unknown>)[part] : undefined;
  }
  return [value].flat().filter((item) => typeof item === "string");
}

/** Replaces common jose errors with messages that refer to the server's settings. */
function translateError(error: unknown): unknown {
  if (error instanceof errors.JWKSNoMatchingKey) return new Error("the token is not signed by any key in token.jwks");
  if (error instanceof errors.JWTExpired) return new Error("the token has expired; the client must send a new one");
  if (error instanceof errors.JOSEAlgNotAllowed)
    return new Error("the token's signature algorithm is not listed in token.algorithms");
  return error;
}
