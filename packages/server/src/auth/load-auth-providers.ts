// authProvider.X: further authentication schemes, from npm modules.
//
// A module exports `createAuthProvider(settings)`, which returns an AuthProvider (or a promise of one); `settings` are all
// settings given, by name, so that a provider can have its own. Modules are looked up from the working directory, where an
// operator installs them, then from where Vivarium itself is installed.

import { createRequire } from "node:module";
import { isAbsolute, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { errorMessage } from "@vivarium/core/base";
import type { Id } from "@vivarium/core/protocol";
import { type Logger, LogThrottle } from "@vivarium/core/runtime";
import { ConfigError, type ServerConfig } from "../config/index.ts";
import type { AuthProvider } from "../tree/index.ts";

/** What a module named by authProvider.X exports. */
export interface AuthProviderModule {
  createAuthProvider(settings: ReadonlyMap<string, string>): AuthProvider | Promise<AuthProvider>;
}

/**
 * Loads the providers in the order of their keys.
 *
 * @throws ConfigError for a module that cannot be loaded or is none: a server that lacks a scheme refuses its users.
 */
export async function loadAuthProviders(
  config: Pick<ServerConfig, "authProviders" | "file" | "given">,
  logger: Logger,
  directory: string = process.cwd(),
): Promise<AuthProvider[]> {
  const providers: AuthProvider[] = [];
  for (const { key, module } of config.authProviders) {
    const refuse = (message: string, hint: string): ConfigError => {
      const problem = { file: config.file, line: undefined, key: `authProvider.${key}`, message, hint };
      return new ConfigError([problem]);
    };
    const loaded = await importFrom(directory, module).catch((error: unknown) => {
      const reason = errorMessage(error);
      throw refuse(
        `"${module}" cannot be loaded: ${reason}`,
        `Run npm install ${module} in ${directory}, or correct the name.`,
      );
    });
    if (!isProviderModule(loaded)) {
      throw refuse(`"${module}" does not export createAuthProvider`, "Write the name of a module made for Vivarium.");
    }
    let provider: AuthProvider;
    try {
      provider = await loaded.createAuthProvider(config.given);
    } catch (error) {
      if (error instanceof ConfigError) throw error;
      throw refuse(`"${module}" does not start: ${String(error)}`, "Correct its settings.");
    }
    if (!isProvider(provider)) {
      throw refuse(
        `what createAuthProvider of "${module}" returned is not an AuthProvider`,
        "See AuthProvider in @vivarium/server.",
      );
    }
    providers.push(guarded(provider, logger));
  }
  return providers;
}

async function importFrom(directory: string, module: string): Promise<unknown> {
  if (module.startsWith(".") || isAbsolute(module)) return await import(pathToFileURL(resolve(directory, module)).href);
  try {
    const path = createRequire(join(directory, "zoo.cfg")).resolve(module);
    return await import(pathToFileURL(path).href);
  } catch (error) {
    // A package without a CommonJS entry cannot be resolved like this; import() from here finds it if it is beside us.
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
    typeof scheme === "string" && [authenticate, isValid, matches, userName].every((one) => typeof one === "function")
  );
}

/**
 * What others have written may fail at anything that a client sends: then it has proven nothing, and the server lives on. Only
 * a list is a list of ids, and only true is true: a promise, of a function that should not be async, lets in nobody.
 */
function guarded(provider: AuthProvider, logger: Logger): AuthProvider {
  const { scheme } = provider;
  // Any client can make a provider fail, as often as it likes.
  const log = new LogThrottle({ logger, now: () => performance.now() });
  const failed = (error: unknown): undefined => {
    // Not the message: those of JSON.parse and others quote what they were given.
    const [, at] = error instanceof Error ? (error.stack?.match(/^ +at (.*)$/m) ?? []) : [];
    log.error("an authentication provider has failed", {
      scheme,
      error: error instanceof Error ? error.name : "",
      at,
    });
  };
  const safely = <T>(act: () => T): T | undefined => {
    try {
      return act();
    } catch (error) {
      return failed(error);
    }
  };
  const listOf = (ids: unknown) => (Array.isArray(ids) ? (ids as Id[]) : undefined);
  return {
    scheme,
    isAuthenticated: provider.isAuthenticated === true,
    authenticate: (auth, context) => listOf(safely(() => provider.authenticate(auth, context))),
    ...(provider.authenticateAsync && {
      async authenticateAsync(auth, context) {
        const proof = await provider.authenticateAsync?.(auth, context).catch(failed);
        return listOf(proof?.ids) && proof;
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
