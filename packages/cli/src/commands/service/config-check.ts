// `vivarium server --config-check`: all that can be known of a start without making one, also beside a server that runs.

import { access, constants, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Logger } from "@vivarium/core/runtime";
import { ConfigError, type ServerConfig } from "@vivarium/server/internal/config";
import { checkServer } from "@vivarium/server/internal/ensemble";

/** @returns a sentence that says what would start. @throws ConfigError */
export async function checkConfig(config: ServerConfig, logger: Logger): Promise<string> {
  const { file, dataDir, dataLogDir, auditFile } = config;
  const audit = config.auditEnabled && auditFile !== undefined ? { "audit.file": dirname(auditFile) } : {};
  for (const [key, directory] of Object.entries({ dataDir, dataLogDir, ...audit })) {
    const message = await problemOf(resolve(directory), key !== "audit.file" && config.datadirAutocreate);
    const hint = "Name a directory that the server's user may write to, and check as that user.";
    if (message !== undefined) throw new ConfigError([{ file, line: undefined, key, message, hint }]);
  }
  await checkServer({ config, logger });
  const what = config.isDistributed
    ? `server ${config.id} of ${config.membership.members.length}`
    : "a standalone server";
  return `${file ?? "The configuration"} can be used: ${what}, with its data in ${dataDir}.`;
}

async function problemOf(directory: string, mayBeMade: boolean): Promise<string | undefined> {
  try {
    if (!(await stat(directory)).isDirectory()) return `${directory} is no directory`;
    await access(directory, constants.W_OK);
    return undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const parent = dirname(directory);
    if (code !== "ENOENT") return `${directory} cannot be written (${code})`;
    return mayBeMade && parent !== directory ? problemOf(parent, true) : `there is no ${directory}`;
  }
}
