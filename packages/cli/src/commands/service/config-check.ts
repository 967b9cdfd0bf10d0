import { access, constants, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Logger } from "@vivarium/core/runtime";
import { ConfigError, type ServerConfig } from "@vivarium/server/internal/config";
import { checkServer } from "@vivarium/server/internal/startup";

/**
 * `vivarium server --config-check`: validates a configuration without starting a server. It is safe to run while the
 * server is running.
 *
 * @returns a sentence that describes the configured server
 * @throws ConfigError
 */
export async function checkConfig(config: ServerConfig, logger: Logger): Promise<string> {
  const { file, dataDir, dataLogDir, auditFile } = config;
  const audit = config.auditEnabled && auditFile !== undefined ? { "audit.file": dirname(auditFile) } : {};
  for (const [key, directory] of Object.entries({ dataDir, dataLogDir, ...audit })) {
    const message = await problemOf(resolve(directory), key !== "audit.file" && config.datadirAutocreate);
    const hint = "Use a directory that the server's user can write to, and run the check as that user.";
    if (message !== undefined) throw new ConfigError([{ file, line: undefined, key, message, hint }]);
  }
  await checkServer({ config, logger });
  const description = config.isDistributed
    ? `server ${config.id} of ${config.membership.members.length}`
    : "a standalone server";
  return `${file ?? "The configuration"} is valid: ${description}, with its data in ${dataDir}.`;
}

async function problemOf(directory: string, canCreate: boolean): Promise<string | undefined> {
  try {
    if (!(await stat(directory)).isDirectory()) return `${directory} is not a directory`;
    await access(directory, constants.W_OK);
    return undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const parent = dirname(directory);
    if (code !== "ENOENT") return `${directory} is not writable (${code})`;
    return canCreate && parent !== directory ? problemOf(parent, true) : `${directory} does not exist`;
  }
}
