// Loads additional authentication schemes from the npm modules that `authProvider.X` names.
//
// A module exports `createAuthProvider(settings)`, which returns an AuthProvider or a promise of one. `settings` holds
// every configured setting by name, so a provider can define its own. A module is resolved from the working directory
// first, then from Vivarium's installation.

import { createRequire } from "node:module";
import { isAbsolute, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { errorMessage } from "@vivarium/core/base";
import { type Logger, LogThrottle, NodeClock } from "@vivarium/core/runtime";
import { ConfigError, type ServerConfig } from "../config/index.ts";
import type { AuthId, AuthProvider } from "../tree/index.ts";

/** The exports of a module named by `authProvider.X`. */
export interface AuthProviderModule {
  createAuthProvider(settings: ReadonlyMap<string, string>): AuthProvider | Promise<AuthProvider>;
}

/**
 * Loads the providers in the order of their keys.
 *
 * @throws ConfigError if a module cannot be loaded or is not a provider. Starting without the scheme would lock its
 *   users out.
 */
export async function loadAuthProviders(
  config: Pick<ServerConfig, "authProviders" | "file" | "given">,
  logger: Logger,
  directory = ".",
): Promise<AuthProvider[]> {
  const providers: AuthProvider[] = [];
  for (const { key, module } of config.authProviders) {
    const configError = (message: string, hint: string): ConfigError => {
      const problem = { file: config.file, line: undefined, key: `authProvider.${key}`, message, hint };
      return new ConfigError([problem]);
    };
    const loaded = await importFrom(directory, module).catch((error: unknown) => {
      const reason = errorMessage(error);
      throw configError(
        `"${module}" cannot be loaded: ${reason}`,
        `Run npm install ${module} in ${directory === "." ? "the working directory" : directory}, or correct the name.`,
      );
    });
    if (!isProviderModule(loaded)) {
      throw configError(
        `"${module}" does not export createAuthProvider`,
        "Use a module that implements a Vivarium authentication provider.",
      );
    }
    let provider: AuthProvider;
    try {
      provider = await loaded.createAuthProvider(config.given);
    } catch (error) {
      if (error instanceof ConfigError) throw error;
      throw configError(`"${module}" failed to initialize: ${String(error)}`, "Correct its settings.");
    }
    if (!isProvider(provider)) {
      throw configError(
        `the value returned by createAuthProvider of "${module}" is not an AuthProvider`,
        "See AuthProvider in @vivarium/server.",
      );
    }
    providers.push(guardProvider(provider, logger));
  }
  return providers;
}

async function importFrom(directory: string, module: string): Promise<unknown> {
  if (module.startsWith(".") || isAbsolute(module)) return await import(pathToFileURL(resolve(directory, module)).href);
  try {
    const path = createRequire(resolve(directory, "zoo.cfg")).resolve(module);
    return await import(pathToFileURL(path).href);
  } catch (error) {
    // `require.resolve` fails for a package without a CommonJS entry. `import()` finds it if it is installed next to
    // Vivarium.
    if (!(error instanceof Error && "code" in error)) throw error;
    return await import(module);
  }
}

function isProviderModule(value: unknown): value is AuthProviderModule {
  return (
    typeof value === "object" &&
    value !== null &&
    "createAuthProvider" in value &&
    typeof value.createAuthProvider === "function"
  );
}

function isProvider(value: unknown): value is AuthProvider {
  if (typeof value !== "object" || value === null) return false;
  const { scheme, authenticate, isValid, matches, userName } = value as Partial<AuthProvider>;
  return (
    typeof scheme === "string" &&
    [authenticate, isValid, matches, userName].every((method) => typeof method === "function")
  );
}

/**
 * Wraps a third-party provider so that an exception fails the authentication and does not crash the server. Results are
 * checked strictly: identities must be an array, and only `true` counts as true. A method that wrongly returns a
 * promise therefore grants no access.
 */
function guardProvider(provider: AuthProvider, logger: Logger): AuthProvider {
  const { scheme } = provider;
  // Throttled, because any client can trigger these failures repeatedly.
  const log = new LogThrottle({ logger, clock: new NodeClock() });
  const logFailure = (error: unknown): undefined => {
    // The message is not logged: errors such as those of JSON.parse quote their input, which may be a credential.
    const [, at] = error instanceof Error ? (error.stack?.match(/^ +at (.*)$/m) ?? []) : [];
    log.error("an authentication provider has failed", {
      scheme,
      error: error instanceof Error ? error.name : "",
      at,
    });
  };
  const safely = <T>(action: () => T): T | undefined => {
    try {
      return action();
    } catch (error) {
      return logFailure(error);
    }
  };
  const listOf = (ids: unknown) => (Array.isArray(ids) ? (ids as AuthId[]) : undefined);
  return {
    scheme,
    isAuthenticated: provider.isAuthenticated === true,
    authenticate: (auth, context) => listOf(safely(() => provider.authenticate(auth, context))),
    ...(provider.authenticateAsync && {
      async authenticateAsync(auth, context) {
        const authResult = await provider.authenticateAsync?.(auth, context).catch(logFailure);
        return listOf(authResult?.ids) && authResult;
      },
    }),
    ...(provider.shouldDisconnect && {
      shouldDisconnect: (auth) => safely(() => provider.shouldDisconnect?.(auth)) === true,
    }),
    isValid: (expression) => safely(() => provider.isValid(expression)) === true,
    matches: (id, expression) => safely(() => provider.matches(id, expression)) === true,
    userName: (id) => String(safely(() => provider.userName(id)) ?? id),
  };
}
