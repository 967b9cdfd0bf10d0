import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";
import type { Shell } from "../commands/command.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { tokenize } from "../language/tokens.ts";
import { runProgram } from "./run-program.ts";

export interface Edited {
  readonly data: Uint8Array;
  readonly file: string;
  /** Deletes the temporary file. Call it after the data has been saved. */
  cleanUp(): Promise<void>;
}

/**
 * Opens `data` in the user's editor, in a temporary file that only the user can read.
 *
 * @returns the edited data, or undefined if it is unchanged
 * @throws ShellUsageError if the editor fails
 */
export async function editText(shell: Shell, path: string, data: Uint8Array): Promise<Edited | undefined> {
  const editor = process.env["VISUAL"] || process.env["EDITOR"] || (process.platform === "win32" ? "notepad" : "vi");
  const folder = await mkdtemp(join(tmpdir(), "vivarium-edit-"));
  const cleanUp = (): Promise<void> => rm(folder, { recursive: true });
  const name = path.slice(path.lastIndexOf("/") + 1).replace(/[^\w.-]/g, "_") || "root";
  const file = join(folder, name);
  await writeFile(file, data, { mode: FileMode.secretFile });
  // The editor command can include arguments, such as `code --wait`, and quotes around a path with spaces.
  const code = await runProgram(shell, [...tokenize(editor).map(({ text }) => text), file]);
  const written = await readFile(file);
  // Remove the trailing newline that many editors add.
  const hasAddedNewline = data.at(-1) !== NEWLINE && written.at(-1) === NEWLINE;
  const hasAddedReturn = data.at(-1) !== CARRIAGE_RETURN && written.at(-2) === CARRIAGE_RETURN;
  const edited = hasAddedNewline ? written.subarray(0, hasAddedReturn ? -2 : -1) : written;
  if (code === 0 && Buffer.compare(edited, data) !== 0) return { data: edited, file, cleanUp };
  await cleanUp();
  if (code !== 0) throw new ShellUsageError(`${editor} exited with code ${code}, so nothing was changed.`);
  return undefined;
}

const NEWLINE = 0x0a;
const CARRIAGE_RETURN = 0x0d;
