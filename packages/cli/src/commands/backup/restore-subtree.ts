/**
 * A part of a backup goes into a live ensemble. What it needs is in the shell already: a snapshot's nodes as a file, the plan
 * that compares them with what there is, and `apply`, which makes it so.
 */
import { createWriteStream } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { FileMode, NodeClock, NodeDisk } from "@vivarium/core/runtime";
import { BackupError, surveySnapshot, writePlainSnapshot } from "@vivarium/server/internal/backup";
import { isBelow } from "@vivarium/server/internal/data-files";
import { Compression } from "@vivarium/server/internal/storage";
import type { DataTree } from "@vivarium/server/internal/tree";
import { ExitCode } from "../../exit-code.ts";
import { quoted, runShell } from "../../shell/index.ts";
import type { Terminal } from "../../terminal.ts";

export interface RestoreSubtreeOptions {
  readonly tree: DataTree;
  readonly terminal: Terminal;
  readonly subtree: string;
  readonly hosts: string;
  readonly isPruned: boolean;
  /** Otherwise it is only shown. */
  readonly isMeant: boolean;
  readonly mayBeAnother: boolean;
  /** "user:PASSWORD" */
  readonly auth: string | undefined;
  /** Options of the shell, for TLS, SASL and tokens. */
  readonly identity: readonly string[];
  /** More arguments for the shell's `apply`. */
  readonly applyArguments: readonly string[];
}

/** What commands say on the way belongs to nobody here. */
class Collector extends Writable {
  text = "";

  override _write(chunk: Buffer, _: string, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}

export async function restoreSubtree(options: RestoreSubtreeOptions): Promise<ExitCode> {
  const { tree, subtree, hosts, isPruned, isMeant, mayBeAnother, terminal } = options;
  const directory = await mkdtemp(join(tmpdir(), "vivarium-restore-"));
  try {
    const [disk, clock] = [new NodeDisk(), new NodeClock()];
    const { path: snapshot } = await writePlainSnapshot(tree.snapshotSource(), { disk, clock, directory });
    if (!mayBeAnother) await refuseAnother(options, snapshot);
    const file = join(directory, "backup.json");
    await writeSubtree(snapshot, subtree, file);
    const change = isMeant ? ["apply", ...options.applyArguments].join(" ") : "plan";
    const outcome = await inShell(options, [
      `${change} ${quoted(file)} --under ${quoted(subtree)}${isPruned ? " --prune" : ""}`,
    ]);
    const readable = (text: string) => text.replaceAll(file, "the backup");
    terminal.print(readable(outcome.said));
    if (outcome.complaints !== "") terminal.complain(readable(outcome.complaints));
    if (outcome.exitCode !== 0) return ExitCode.unexpected;
    if (!isMeant) terminal.print(`Nothing was changed. To make ${hosts} so, add --yes.\n`);
    return ExitCode.ok;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Its nodes in the form that `plan` and `apply` read. */
async function writeSubtree(snapshot: string, subtree: string, file: string): Promise<void> {
  const output = createWriteStream(file, { mode: FileMode.secretFile });
  const errors = new Collector();
  const below = subtree === "/" ? [] : ["-p", subtree];
  const exitCode = await runShell({
    words: ["snapshot", snapshot, ...below],
    input: Readable.from([]),
    output,
    errors,
  });
  await new Promise<void>((resolve) => output.end(resolve));
  if (exitCode !== 0) throw new BackupError(`The backup has no node ${subtree} at that moment`, "Nothing was changed.");
}

/** One of the oldest nodes must be there with its birth, unless the backup has none that could be. */
async function refuseAnother(options: RestoreSubtreeOptions, snapshot: string): Promise<void> {
  const file = { path: snapshot, zxid: 0, compression: Compression.none };
  // What is to be restored may be gone altogether, and have been the oldest of all.
  const beside = await surveySnapshot(new NodeDisk(), file, (path) => !isBelow(path, options.subtree));
  const oldest = [...beside.oldest, ...(await surveySnapshot(new NodeDisk(), file)).oldest];
  if (oldest.length === 0) return;
  const { said, exitCode, complaints } = await inShell(options, [
    "stat /",
    ...oldest.map(({ path }) => `stat ${quoted(path)}`),
  ]);
  const births = said.split("\n").flatMap((line) => (line.startsWith('{"path"') ? [birthOf(JSON.parse(line))] : []));
  // Not even the root: nobody answers.
  if (births.length === 0) {
    throw new BackupError(complaints.split("\n", 1)[0] || `exit code ${exitCode}`, "Nothing was changed.");
  }
  if (oldest.some((node) => births.includes(birthOf({ path: node.path, stat: node })))) return;
  throw new BackupError(
    `${options.hosts} does not look like the ensemble of this backup: none of its oldest nodes is there as it was`,
    "Nothing was changed. If that is meant, or all of them were deleted, add --another-ensemble.",
  );
}

const birthOf = ({ path, stat }: { path: string; stat: { czxid: number; ctime: number } }) =>
  `${path} ${stat.czxid} ${stat.ctime}`;

/** Runs commands as one who may write there. */
async function inShell({ hosts, auth, identity }: RestoreSubtreeOptions, lines: readonly string[]) {
  const [output, errors] = [new Collector(), new Collector()];
  const isData = lines[0]?.startsWith("stat ") === true;
  const login = auth === undefined ? [] : [`addauth digest ${quoted(auth)}`];
  const exitCode = await runShell({
    words: [hosts, "--yes", ...(isData ? ["--json"] : []), ...identity],
    input: Readable.from([...login, ...lines].map((line) => `${line}\n`)),
    output,
    errors,
  });
  return { exitCode, said: output.text, complaints: errors.text };
}
