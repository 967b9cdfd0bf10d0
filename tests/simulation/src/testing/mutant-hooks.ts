/**
 * Module loader hooks for mutants. `import("…/scenario.js?mutant=3")` loads separate copies of that file and of the
 * modules affected by mutant 3, with its edits applied. Other imports are unchanged.
 */
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import type { Edit } from "../scenarios/scenario.ts";

/** Folders of the request-processing module, which import each other. */
const SERVICE = ["service", "connections", "sessions", "requests", "four-letter-words", "metrics"];
const SERVICE_AND_ABOVE = [...SERVICE, "ensemble", "simulation"];
const RECIPES = ["caches", "recipes", "simulation"];

/**
 * For each module that a mutant may edit, the modules that must be loaded again: the edited module and all modules that
 * import it.
 */
const AFFECTED_MODULES: Readonly<Record<string, readonly string[]>> = {
  protocol: [
    "protocol",
    "client",
    "recipes",
    "tree",
    "extensions",
    "zab",
    "storage",
    "backup",
    "quorum-transport",
    ...SERVICE_AND_ABOVE,
  ],
  client: ["client", ...RECIPES],
  tree: ["tree", "extensions", "backup", ...SERVICE_AND_ABOVE],
  extensions: ["extensions", ...SERVICE_AND_ABOVE],
  zab: ["zab", "ensemble", "simulation"],
  storage: ["storage", "backup", "quorum-transport", ...SERVICE_AND_ABOVE],
  backup: ["backup", "simulation"],
  "quorum-transport": ["quorum-transport", "ensemble", "simulation"],
  ...Object.fromEntries(SERVICE.map((folder) => [folder, SERVICE_AND_ABOVE])),
  ensemble: ["ensemble", "simulation"],
  caches: RECIPES,
  recipes: RECIPES,
};

interface Context {
  readonly parentURL?: string | undefined;
}
type Next<Result> = (at: string, context: Context) => Promise<Result>;

interface Mutant {
  readonly edits: readonly Edit[];
  readonly modules: ReadonlySet<string | undefined>;
}

let mutants: readonly Mutant[] = [];
const sources = new Map<string, Promise<string>>();

export function initialize(editSets: readonly (readonly Edit[])[]): void {
  mutants = editSets.map((edits) => ({
    edits,
    modules: new Set(edits.flatMap(({ file }) => AFFECTED_MODULES[moduleOf(file)] ?? [])),
  }));
}

const moduleOf = (file: string): string => file.slice(0, file.indexOf("/"));
/** Turns the URL of a built file into the form that edits use, such as `zab/leader.ts` or `recipes/core/wait-queue.ts`. */
const sourceName = (url: string): string =>
  url
    .replace(/^.*\/(?:packages\/(?:core|server)\/dist\/|(?:packages|tests)\/([\w-]+\/)dist\/)/, "$1")
    .replace(/^recipes\/caches\//, "caches/")
    .replace(/\.js(\?.*)?$/, ".ts");
const numberOf = (url: string | undefined): string | undefined => /\?mutant=(\d+)$/.exec(url ?? "")?.[1];

export async function resolve(specifier: string, context: Context, next: Next<{ url: string }>) {
  const resolved = await next(specifier, context);
  const number = numberOf(context.parentURL);
  if (number === undefined || !mutants[Number(number)]?.modules.has(moduleOf(sourceName(resolved.url))))
    return resolved;
  return { ...resolved, url: `${resolved.url}?mutant=${number}` };
}

export async function load(url: string, context: Context, next: Next<unknown>) {
  const number = numberOf(url);
  if (number === undefined) return next(url, context);
  const path = fileURLToPath(url);
  const fileEdits = mutants[Number(number)]?.edits.filter(({ file }) => file === sourceName(url)) ?? [];
  return { format: "module", source: fileEdits.reduce(applyEdit, await sourceOf(path)), shortCircuit: true };
}

/** Reads a file and drops its source map reference, because loading source maps would dominate the run time. */
function sourceOf(path: string): Promise<string> {
  const cached = sources.get(path);
  if (cached !== undefined) return cached;
  const source = readFile(path, "utf8").then((text) => text.replace(/^\/\/# sourceMappingURL=.*$/m, ""));
  sources.set(path, source);
  return source;
}

/**
 * Applies an edit to the text of a file.
 *
 * @throws Error unless the pattern matches exactly once
 */
export function applyEdit(text: string, { file, from, to }: Edit): string {
  const tokens = from.trim().split(/\s+/);
  const pattern = new RegExp(tokens.map((token) => token.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&")).join("\\s+"), "g");
  const count = [...text.matchAll(pattern)].length;
  if (count !== 1)
    throw new Error(`${file} has ${count} matches for ${JSON.stringify(from)}, expected 1: update the mutant`);
  return text.replace(pattern, () => to);
}
