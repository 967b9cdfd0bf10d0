import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import type { ClientOptions } from "@vivarium/client";
import { NodeClock, NodeDisk } from "@vivarium/core/runtime";
import { BackupError, writePlainSnapshot } from "@vivarium/server/internal/backup";
import { readEntries } from "@vivarium/server/internal/data-files";
import type { DataTree } from "@vivarium/server/internal/tree";
import { ExitCode } from "../../exit-code.ts";
import {
  quoted,
  type RestoreSource,
  requireSameEnsemble,
  restoreCommands,
  runShell,
  storedSource,
} from "../../shell/index.ts";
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
  readonly identity: ClientOptions;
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
  await using directory = await mkdtempDisposable(join(tmpdir(), "vivarium-restore-"));
  const [disk, clock] = [new NodeDisk(), new NodeClock()];
  const { path: snapshot } = await writePlainSnapshot(tree.snapshotSource(), {
    disk,
    clock,
    directory: directory.path,
  });
  const source = await storedSource((top) => readEntries(disk, snapshot, top), subtree);
  if (source.entries.size === 0)
    throw new BackupError(`The backup has no node ${subtree} at that restore point`, "Nothing was changed.");
  const change = isConfirmed ? ["apply", ...options.applyArguments].join(" ") : "plan";
  const line = `${change} "the backup" --under ${quoted(subtree)}${isPruned ? " --prune" : ""}`;
  const checkEnsemble: RestoreSource["checkEnsemble"] = allowsOtherEnsemble
    ? undefined
    : (shell) => {
        const trees = [readEntries(disk, snapshot, "/")];
        return requireSameEnsemble(shell, { name: "The backup", subtree, zxid: tree.lastProcessedZxid, trees });
      };
  const outcome = await runInShell(options, line, { ...source, checkEnsemble });
  terminal.print(outcome.printed);
  if (outcome.errorText !== "") terminal.printError(outcome.errorText);
  if (outcome.exitCode !== 0) return ExitCode.unexpected;
  if (!isConfirmed) terminal.print(`Nothing was changed. To apply these changes to ${hosts}, add --yes.\n`);
  return ExitCode.ok;
}

/** Runs a shell command with the operator's credentials. */
async function runInShell({ hosts, identity, terminal }: RestoreSubtreeOptions, line: string, source: RestoreSource) {
  const [output, errors] = [new Collector(), new Collector()];
  const exitCode = await runShell({
    args: [hosts, "--yes"],
    client: identity,
    input: Readable.from([`${line}\n`]),
    output,
    errors,
    overrides: restoreCommands(source),
    // An interrupted `apply` reports how many changes it has made.
    onStopSignal: terminal.onStopSignal.bind(terminal),
  });
  return { exitCode, printed: output.text, errorText: errors.text };
}
