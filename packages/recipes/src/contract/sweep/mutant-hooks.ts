/**
 * Module loader hooks. Importing a file with the query "?mutant=3" loads separate copies of the client, the recipes and
 * the test kit, with the edits of mutant 3.
 */
import { readFile } from "node:fs/promises";

/** Replaces text that occurs exactly once in a compiled file, such as "client/dist/retry.js". */
export interface Edit {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

interface Context {
  readonly parentURL?: string | undefined;
}
type Next<Result> = (at: string, context: Context) => Promise<Result>;

const COPIED = /\/(client|recipes|testkit)\/dist\//;
const numberOf = (url = ""): string | undefined => /\?mutant=(\d+)$/.exec(url)?.[1];

let mutants: readonly (readonly Edit[])[] = [];

export function initialize(edits: typeof mutants): void {
  mutants = edits;
}

export async function resolve(specifier: string, context: Context, next: Next<{ url: string }>) {
  const resolved = await next(specifier, context);
  const number = numberOf(context.parentURL);
  if (number === undefined || !COPIED.test(resolved.url)) return resolved;
  return { ...resolved, url: `${resolved.url}?mutant=${number}` };
}

export async function load(url: string, context: Context, next: Next<unknown>) {
  const edits = mutants[Number(numberOf(url))];
  if (edits === undefined) return next(url, context);
  let source = await readFile(new URL(url), "utf8");
  for (const { file, from, to } of edits) {
    if (!url.includes(`/${file}?`)) continue;
    const parts = source.split(from);
    if (parts.length !== 2) {
      throw new Error(`${file} has ${parts.length - 1} matches for "${from}", expected 1: update the mutant`);
    }
    source = parts.join(to);
  }
  // Loading the source maps would dominate the run time.
  return { format: "module", source: source.replace(/^\/\/# sourceMappingURL=.*$/m, ""), shortCircuit: true };
}
