import type { ServerConfig as ValidatedConfig } from "../config/index.ts";

/** The complete configuration behind each object that `loadConfig` has returned. */
export const validatedConfigs = new WeakMap<object, ValidatedConfig>();
