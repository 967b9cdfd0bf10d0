/**
 * The last step of a crash test: each server's files must contain the acknowledged history without help from its peers.
 */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CLUSTER_ID_FILE } from "@vivarium/server/internal/storage";
import { describeExit, freePort, ServerProcess } from "@vivarium/test-support/processes";
import { runVivarium } from "./backup-command.ts";
import { InvariantViolation } from "./reconcile.ts";

export interface StandaloneRecoveryOptions {
  /** The server's name in messages, such as "server 2". */
  readonly name: string;
  /** The data directory of a stopped server. It is not changed. */
  readonly dataDir: string;
  /** Default: `dataDir`. */
  readonly dataLogDir?: string | undefined;
  /**
   * Compares the tree served on this port with the acknowledged history, and throws InvariantViolation if they differ.
   */
  compare(port: number): Promise<void>;
}

/**
 * Verifies all log files, then starts a standalone server on a copy of the files and checks its tree. Both steps are
 * needed, because recovery reads only the logs after the newest snapshot.
 *
 * @throws InvariantViolation
 */
export async function checkStandaloneRecovery(options: StandaloneRecoveryOptions): Promise<void> {
  const { name, dataDir, dataLogDir = dataDir, compare } = options;
  await verifyLogs(name, dataDir, dataLogDir);
  const copy = mkdtempSync(join(tmpdir(), "vivarium-files-alone-"));
  let server: ServerProcess | undefined;
  try {
    for (const directory of new Set([dataDir, dataLogDir]))
      cpSync(join(directory, "version-2"), join(copy, "version-2"), { recursive: true });
    // With its epoch files or its cluster ID, the copy would be refused as a member's directory.
    for (const name of ["acceptedEpoch", "currentEpoch", CLUSTER_ID_FILE])
      rmSync(join(copy, "version-2", name), { force: true });
    server = new ServerProcess({ dataDir: copy, port: await freePort() });
    await server.waitUntilServing();
    await compare(server.port);
    // Fail on any logged error, such as a digest mismatch during the log replay.
    const errorLine = / ERROR .*/.exec(server.output);
    if (errorLine !== null) throw new InvariantViolation(`recovery logged an error:${errorLine[0]}`);
  } catch (error) {
    throw new InvariantViolation(`standalone recovery from the files of ${name} failed: ${(error as Error).message}`, {
      cause: error,
    });
  } finally {
    await server?.kill();
    rmSync(copy, { recursive: true, force: true });
  }
}

/**
 * @throws InvariantViolation if a log file of the stopped server is corrupt, or transactions are missing between files.
 */
export async function verifyLogs(name: string, dataDir: string, dataLogDir = dataDir): Promise<void> {
  const snapshots = dataLogDir === dataDir ? [] : ["--data-dir", dataDir];
  const { status, output } = await runVivarium("log", "verify", dataLogDir, ...snapshots).ended;
  if (status === "exit code 0") return;
  const problems = output.split("\n").filter((line) => !line.endsWith("; complete"));
  throw new InvariantViolation(
    `vivarium log verify failed for ${name} (${status}):\n${problems.slice(0, 30).join("\n")}`,
  );
}

/**
 * Stops a server with SIGTERM, so that it flushes its log.
 *
 * @throws InvariantViolation if the exit code is not 0.
 */
export async function stopCleanly(name: string, server: ServerProcess | null): Promise<void> {
  const exit = await server?.stop();
  if (exit?.code !== 0)
    throw new InvariantViolation(`${name} did not exit cleanly on SIGTERM: ${exit && describeExit(exit)}`);
}
