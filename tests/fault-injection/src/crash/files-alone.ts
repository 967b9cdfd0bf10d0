/** The last step of every crash test: a server's files alone, without peers, must hold the acknowledged history. */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runVivarium } from "../backup/command.ts";
import { freePort, ServerProcess } from "../server-process.ts";
import { BrokenPromise } from "./reconcile.ts";

export interface FilesAloneOptions {
  /** For messages: "server 2". */
  readonly name: string;
  /** The data directory of a stopped server. It is not changed. */
  readonly dataDir: string;
  /** Compares what is served at that port with the acknowledged history. @throws BrokenPromise */
  compare(port: number): Promise<void>;
}

/**
 * Verifies all log files, then starts a standalone server on a copy of the files and compares what it serves. Both are
 * needed: recovery reads only the logs after the newest snapshot.
 *
 * @throws BrokenPromise
 */
export async function checkFilesAlone({ name, dataDir, compare }: FilesAloneOptions): Promise<void> {
  await verifyLogs(name, dataDir);
  const copy = mkdtempSync(join(tmpdir(), "vivarium-files-alone-"));
  let server: ServerProcess | undefined;
  try {
    cpSync(join(dataDir, "version-2"), join(copy, "version-2"), { recursive: true });
    server = new ServerProcess({ dataDir: copy, port: await freePort() });
    await server.serving();
    await compare(server.port);
    // A digest mismatch during the replay, for example.
    const complaint = / ERROR .*/.exec(server.output);
    if (complaint !== null) throw new BrokenPromise(`recovery logs an error:${complaint[0]}`);
  } catch (error) {
    throw new BrokenPromise(`the files of ${name} do not recover alone: ${(error as Error).message}`, { cause: error });
  } finally {
    await server?.kill();
    rmSync(copy, { recursive: true, force: true });
  }
}

/** @throws BrokenPromise if a log file of that stopped server is damaged, or transactions are missing between them */
export async function verifyLogs(name: string, dataDir: string): Promise<void> {
  const { how, said } = await runVivarium("log", "verify", dataDir).ended;
  if (how === "exit code 0") return;
  const problems = said.split("\n").filter((line) => !line.endsWith("whole to its end"));
  throw new BrokenPromise(`log verify of ${name} ends with ${how}:\n${problems.slice(0, 30).join("\n")}`);
}

/** Stops a server with SIGTERM, so that it flushes what it has applied. @throws BrokenPromise if it fails */
export async function stopCleanly(name: string, server: ServerProcess | null): Promise<void> {
  const ended = await server?.stop();
  if (ended !== "exit code 0") throw new BrokenPromise(`SIGTERM ended ${name} with ${ended}`);
}
