import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** A replacement in the built JavaScript of a source file, which has the same comments but no types. */
export interface Edit {
  /**
   * The path below the source folder of the server or of core, such as "zab/leader.ts". For other packages, it starts
   * with the package: "client/retry.ts" or "simulation/checkers/model.ts".
   */
  readonly file: string;
  /** Text that occurs exactly once in the file, ignoring differences in whitespace. */
  readonly from: string;
  readonly to: string;
}

const REPOSITORY = new URL("../../../../", import.meta.url);

/**
 * Applies edits in memory, in the given order.
 *
 * @returns the text of each edited file, by the URL of the built file
 * @throws Error if an edit does not match exactly once
 */
export function applyEdits(edits: readonly Edit[]): Map<string, string> {
  const texts = new Map<string, string>();
  for (const edit of edits) {
    const url = builtUrl(edit.file);
    texts.set(url.href, applyEdit(texts.get(url.href) ?? readFileSync(url, "utf8"), edit, url));
  }
  return texts;
}

function builtUrl(file: string): URL {
  const [first, ...rest] = file.split("/");
  const candidates = [
    ["packages/server", file],
    ["packages/core", file],
    [`packages/${first}`, rest.join("/")],
    [`tests/${first}`, rest.join("/")],
  ] as const;
  for (const [name, path] of candidates) {
    // The build can still contain a file whose source was moved or deleted.
    if (existsSync(new URL(`${name}/src/${path}`, REPOSITORY)))
      return new URL(`${name}/dist/${path.replace(/\.ts$/, ".js")}`, REPOSITORY);
  }
  throw new Error(`a mutant edits ${file}, which does not exist; set the edit's "file" to where that code is now`);
}

function applyEdit(text: string, { from, to }: Edit, url: URL): string {
  const tokens = from.trim().split(/\s+/);
  const pattern = new RegExp(tokens.map((token) => token.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&")).join("\\s+"), "g");
  const count = [...text.matchAll(pattern)].length;
  if (count !== 1) {
    throw new Error(
      `a mutant's edit has ${count} matches in ${fileURLToPath(url)}, expected 1:\n${from}\n` +
        "If the build is up to date, search the tests for that text, and rewrite the edit so that it puts the same bug " +
        "into the new code. Then run the mutant's test. Do not delete the mutant.",
    );
  }
  return text.replace(pattern, () => to);
}
