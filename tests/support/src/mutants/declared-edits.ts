/** Finds the edits in the text of the tests, so that they can be checked without running a test. */
import { readdirSync, readFileSync } from "node:fs";

export const REPOSITORY = new URL("../../../../", import.meta.url);

export interface DeclaredEdit {
  readonly file: string;
  readonly from: string;
  /** The source text of the replacement; empty unless it is a string literal that follows `from`. */
  readonly to: string;
  /** The path and the line of the declaration. */
  readonly location: string;
}

const SEARCHED_FOLDERS = ["benchmarks", "packages", "scripts", "tests"];
const SKIPPED_FOLDER = /^(\..*|bundle|dist|node_modules|testdata)$/;

/** Matches the property `file`, which is a string or a constant, if the string `from` follows it, and then any string `to`. */
const DECLARATION =
  /\bfile: (?:"([^"]+)"|(\w+)),\s+from: (["'`])((?:\\.|(?!\3)[^\\])*)\3(?:,\s+(?:\/\/.*\n *)*to: (["'`])((?:\\.|(?!\5)[^\\])*)\5)?/g;

let declared: readonly DeclaredEdit[] | undefined;

/** Returns every edit that the repository declares. */
export function declaredEdits(): readonly DeclaredEdit[] {
  declared ??= SEARCHED_FOLDERS.flatMap(sourcesIn).flatMap(editsIn);
  return declared;
}

function sourcesIn(folder: string): string[] {
  return readdirSync(new URL(folder, REPOSITORY), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return SKIPPED_FOLDER.test(entry.name) ? [] : sourcesIn(path);
    return /\.(ts|mjs)$/.test(path) ? [path] : [];
  });
}

function editsIn(path: string): DeclaredEdit[] {
  const source = readFileSync(new URL(path, REPOSITORY), "utf8");
  return [...source.matchAll(DECLARATION)].flatMap(({ 1: literal, 2: constant, 4: from = "", 6: to = "", index }) => {
    const file = literal ?? new RegExp(`^const ${constant} = "(.+)";`, "m").exec(source)?.[1];
    if (!file?.endsWith(".ts")) return [];
    const line = source.slice(0, index).split("\n").length;
    return [{ file, from: from.replace(/\\(.)/g, "$1"), to, location: `${path}:${line}` }];
  });
}
