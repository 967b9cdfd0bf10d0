import { basename } from "node:path";
import type { ClientOptionError } from "@vivarium/client";
import { hasErrorName } from "@vivarium/core/base";
import { DirectoryLockedError } from "@vivarium/core/runtime";
import { ConfigError, formatProblem } from "@vivarium/server/internal/config";
import type { PeerListenError } from "@vivarium/server/internal/quorum-transport";
import { StorageError } from "@vivarium/server/internal/storage";
import { UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { platformHints } from "../../platform-hints.ts";
import { systemErrorMessage } from "../../system-error-message.ts";

export interface Failure {
  readonly exitCode: ExitCode;
  /** Complete lines for the operator. */
  readonly lines: readonly string[];
  /** False if the error indicates a bug, whose stack trace should be shown. */
  readonly expected: boolean;
}

/** Error codes for a missing or inaccessible directory, as opposed to a failing disk. */
const directoryCodes = new Set(["EACCES", "EPERM", "EROFS", "ENOENT", "ENOTDIR", "EEXIST"]);

/** Converts an error that stopped a server, or prevented its start, into an exit code and messages with advice. */
export function describeFailure(error: unknown, platform = process.platform): Failure {
  if (error instanceof UsageError) return expected(ExitCode.invalidInvocation, error.message);
  if (error instanceof ConfigError) {
    const lines = [
      ...error.problems.map(formatProblem),
      ...error.warnings.map((warning) => `(warning) ${formatProblem(warning)}`),
    ];
    return { exitCode: ExitCode.invalidInvocation, lines, expected: true };
  }
  if (!(error instanceof Error)) return { exitCode: ExitCode.unexpected, lines: [String(error)], expected: false };
  if (hasErrorName<ClientOptionError>(error, "ClientOptionError"))
    return expected(ExitCode.invalidInvocation, error.message);
  if (error instanceof DirectoryLockedError) return expected(ExitCode.dataDirectory, error.message);
  if (error instanceof StorageError) {
    const code = codeOf(error.cause);
    const isDirectoryError = code === undefined ? isVersionDirectoryError(error) : directoryCodes.has(code);
    return expected(isDirectoryError ? ExitCode.dataDirectory : ExitCode.storage, error.message);
  }
  if (hasErrorName<PeerListenError>(error, "PeerListenError")) return expected(ExitCode.electionPort, error.message);
  if ((error as NodeJS.ErrnoException).syscall === "uv_cwd")
    return expected(ExitCode.unexpected, systemErrorMessage(error));
  const listening = describeListenFailure(error, platform);
  if (listening !== undefined) return expected(ExitCode.unexpected, listening);
  return { exitCode: ExitCode.unexpected, lines: [error.message], expected: false };
}

/** Whether the storage error is about the version-2 directory itself, not a file in it. */
function isVersionDirectoryError(error: StorageError): boolean {
  return basename(error.file) === "version-2";
}

function expected(exitCode: ExitCode, line: string): Failure {
  return { exitCode, lines: [line], expected: true };
}

function describeListenFailure(error: Error, platform: NodeJS.Platform): string | undefined {
  const { address = "all interfaces", port = "the port" } = error as { address?: string; port?: number };
  const listenAddress = `port ${port} of ${address}`;
  switch (codeOf(error)) {
    case "EADDRINUSE":
      return `${listenAddress} is in use. Stop the process that uses it (${platformHints(platform).listListeners} shows it), or choose another port with --port.`;
    case "EACCES":
      if (platform === "win32")
        return `${listenAddress} is reserved by Windows or by another process. Choose another port with --port.`;
      return `this user may not listen on ${listenAddress}. Ports below 1024 require privileges; choose another port with --port.`;
    case "EADDRNOTAVAIL":
      return `this machine has no address ${address}. Correct clientPortAddress, or --host.`;
    case "ENOTSUP":
      return error.message;
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return `cannot resolve the host name of the client address (${error.message}). Correct clientPortAddress, the part of the server line after the semicolon, or --host.`;
    default:
      return undefined;
  }
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error && "code" in error ? String(error.code) : undefined;
}
