import { type Clock, currentUser, type Disk, type Logger } from "@vivarium/core/runtime";
import { ConfigError, type ServerConfig } from "../../config/index.ts";
import type { AuthRegistry } from "../../tree/index.ts";
import { type AuditEvent, apacheFormat, fieldsOf, jsonFormat } from "./audit-event.ts";
import { AuditTrail } from "./audit-trail.ts";
import { RotatingFile } from "./rotating-file.ts";

export interface OpenAuditOptions {
  readonly config: ServerConfig;
  readonly environment: { readonly clock: Clock; readonly disk: Disk };
  readonly logger: Logger;
  readonly auth: AuthRegistry;
}

export interface Audit {
  /** Null if auditing is disabled. */
  readonly trail: AuditTrail | null;
  close(): Promise<void>;
}

export const NO_AUDIT: Audit = { trail: null, close: async () => {} };

/**
 * Opens the configured audit log. The caller must hold the data directory lock, because otherwise the file may belong
 * to a running server.
 *
 * @throws ConfigError if the file cannot be written
 */
export async function openAudit(options: OpenAuditOptions): Promise<Audit> {
  const { config, environment, logger, auth } = options;
  if (!config.auditEnabled) return NO_AUDIT;
  const file = config.auditFile === undefined ? null : await openFile(config.auditFile, options);
  const format = config.auditFormat === "json" ? jsonFormat : apacheFormat;
  const record = (event: AuditEvent): void => {
    if (file === null) logger.info("audit", Object.fromEntries(fieldsOf(event)));
    else file.write(format(event, environment.clock.wallMs()));
  };
  const trail = new AuditTrail({
    auth,
    serverUser: config.clientLogin?.kerberos?.principal ?? currentUser().username,
    record,
  });
  trail.serverStarted();
  return {
    trail,
    async close() {
      trail.serverStopping();
      await file?.close();
    },
  };
}

async function openFile(path: string, { config, environment, logger }: OpenAuditOptions): Promise<RotatingFile> {
  const { auditMaxFileBytes: maxBytes, auditMaxFiles: maxFiles } = config;
  const onLoss = (lines: number, error: Error | null): void =>
    logger.error("lines of the audit log are lost", { lines, file: path, ...(error && { error }) });
  try {
    return await RotatingFile.open({ disk: environment.disk, path, maxBytes, maxFiles, onLoss });
  } catch (error) {
    const message = `${path} cannot be written: ${(error as Error).message}`;
    const hint = "Choose a file in a directory that the server's user can write to.";
    throw new ConfigError([{ file: config.file, line: undefined, key: "audit.file", message, hint }]);
  }
}
