import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { NodeClock, NodeDisk } from "@vivarium/core/runtime";
import { BackupError, surveySnapshot, writePlainSnapshot } from "@vivarium/server/internal/backup";
import { isBelow, readEntries } from "@vivarium/server/internal/data-files";
import { Compression } from "@vivarium/server/internal/storage";
import type { DataTree } from "@vivarium/server/internal/tree";
import type { Source } from "@vivarium/tree-sync";
import { ExitCode } from "../../exit-code.ts";
import { quoted, restoreCommands, runShell, storedSource } from "../../shell/index.ts";
import type { Terminal } from "../../terminal.ts";

export interface RestoreSubtreeOptions {
  readonly tree: DataTree;
  readonly terminal: Terminal;
  readonly subtree: string;
  readonly hosts: string;
  readonly isPruned: boolean;
  /** If false, the changes are only shown. */
  readonly isConfirmed: boolean;
  readonly allowsOtherEnsemble: boolean;
  /** "user:PASSWORD" */
  readonly auth: string | undefined;
  /** Options of the shell, for TLS, SASL and tokens. */
  readonly identity: readonly string[];
  /** More arguments for the shell's `apply`. */
  readonly applyArguments: readonly string[];
}

/** Collects the shell's output as a string. */
class Collector extends Writable {
  text = "";

  override _write(chunk: Buffer, _: string, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}

/**
 * Restores one subtree of a backup into a running ensemble. It reuses the shell: `plan` compares the backup with the
 * live tree, and `apply` makes the changes.
 */
export async function restoreSubtree(options: RestoreSubtreeOptions): Promise<ExitCode> {
  const { tree, subtree, hosts, isPruned, isConfirmed, allowsOtherEnsemble, terminal } = options;
  const directory = await mkdtemp(join(tmpdir(), "vivarium-restore-"));
  try {
    const [disk, clock] = [new NodeDisk(), new NodeClock()];
    const { path: snapshot } = await writePlainSnapshot(tree.snapshotSource(), { disk, clock, directory });
    if (!allowsOtherEnsemble) await requireSameEnsemble(options, snapshot);
    const source = await storedSource((top) => readEntries(disk, snapshot, top), subtree);
    if (source.entries.size === 0)
      throw new BackupError(`The backup has no node ${subtree} at that restore point`, "Nothing was changed.");
    const change = isConfirmed ? ["apply", ...options.applyArguments].join(" ") : "plan";
    const line = `${change} "the backup" --under ${quoted(subtree)}${isPruned ? " --prune" : ""}`;
    const outcome = await runInShell(options, [line], source);
    terminal.print(outcome.printed);
    if (outcome.errorText !== "") terminal.printError(outcome.errorText);
    if (outcome.exitCode !== 0) return ExitCode.unexpected;
    if (!isConfirmed) terminal.print(`Nothing was changed. To apply these changes to ${hosts}, add --yes.\n`);
    return ExitCode.ok;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/**
 * Checks that the backup is from this ensemble: one of its oldest nodes must still exist with the same czxid and ctime.
 */
async function requireSameEnsemble(options: RestoreSubtreeOptions, snapshot: string): Promise<void> {
  const file = { path: snapshot, zxid: 0, compression: Compression.none };
  // The oldest nodes may all be in the subtree, which may have been deleted, so also check nodes outside it.
  const outsideSubtree = await surveySnapshot(new NodeDisk(), file, (path) => !isBelow(path, options.subtree));
  const oldest = [...outsideSubtree.oldest, ...(await surveySnapshot(new NodeDisk(), file)).oldest];
  if (oldest.length === 0) return;
  const { printed, exitCode, errorText } = await runInShell(options, [
    "stat /",
    ...oldest.map(({ path }) => `stat ${quoted(path)}`),
  ]);
  const creations = printed
    .split("\n")
    .flatMap((line) => (line.startsWith('{"path"') ? [creationOf(JSON.parse(line))] : []));
  // Even `stat /` failed, so no server is reachable.
  if (creations.length === 0) {
    throw new BackupError(errorText.split("\n", 1)[0] || `exit code ${exitCode}`, "Nothing was changed.");
  }
  if (oldest.some((node) => creations.includes(creationOf({ path: node.path, stat: node })))) return;
  throw new BackupError(
    `The backup appears to be from a different ensemble: none of its oldest nodes exists on ${options.hosts} with the same creation zxid and time`,
    "Nothing was changed. If this is intended, or those nodes were all deleted, add --another-ensemble.",
  );
}

const creationOf = ({ path, stat }: { path: string; stat: { czxid: number; ctime: number } }) =>
  `${path} ${stat.czxid} ${stat.ctime}`;

/** Runs shell commands with the operator's credentials. */
async function runInShell(
  { hosts, auth, identity, terminal }: RestoreSubtreeOptions,
  lines: readonly string[],
  source?: Source,
) {
  const [output, errors] = [new Collector(), new Collector()];
  const needsJson = lines[0]?.startsWith("stat ") === true;
  const login = auth === undefined ? [] : [`addauth digest ${quoted(auth)}`];
  const exitCode = await runShell({
    args: [hosts, "--yes", ...(needsJson ? ["--json"] : []), ...identity],
    input: Readable.from([...login, ...lines].map((line) => `${line}\n`)),
    output,
    errors,
    // An interrupted `apply` reports how many changes it has made.
    ...(source && { overrides: restoreCommands(source), onStopSignal: terminal.onStopSignal.bind(terminal) }),
  });
  return { exitCode, printed: output.text, errorText: errors.text };
}
