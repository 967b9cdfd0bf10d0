/**
 * The module loader hooks behind `importMutant`. The copy of a file for mutant 3 has the URL `…/file.js?mutant=3`.
 * They never read the result of the next hook, so they work both as synchronous and as asynchronous hooks.
 */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

/** The hooks may run on a thread of their own, so a request reaches them as a specifier: this prefix, followed by JSON. */
export const MUTANT_SCHEME = "mutant:";

export interface MutantRequest {
  /** The module to import. */
  readonly url: string;
  /** The URL and the new text of each edited file. */
  readonly texts: readonly (readonly [string, string])[];
}

interface Mutant {
  readonly texts: ReadonlyMap<string, string>;
  /** The edited files, and all files that import them directly or indirectly. */
  readonly copied: ReadonlySet<string>;
}

interface Context {
  readonly parentURL?: string | undefined;
}
type Next = (at: string, context: Context) => unknown;

/** Finds static and dynamic imports of the repository's own files. */
const IMPORT = /(?:^import |^(?:import|export) [^;"]* from |\bimport\()"((?:\.|@vivarium\/)[^"]+)"/gm;

const mutants: Mutant[] = [];
/** The text of each scanned file, by URL. */
const sources = new Map<string, string>();
/** For each file, the scanned files that import it. */
const importers = new Map<string, Set<string>>();
/** The URL of each package entry point, which is the same for every importer in the workspace. */
const entryPoints = new Map<string, string>();

const numberOf = (url = ""): number => Number(/\?mutant=(\d+)$/.exec(url)?.[1]);

const urlOf = (specifier: string, importer?: string): string =>
  entryPoints.get(specifier) ?? new URL(specifier, importer).href;

export function resolve(specifier: string, context: Context, next: Next): unknown {
  if (specifier.startsWith(MUTANT_SCHEME)) {
    const request = JSON.parse(specifier.slice(MUTANT_SCHEME.length)) as MutantRequest;
    scanImports(request.url);
    return { url: `${request.url}?mutant=${mutants.push(newMutant(request)) - 1}`, shortCircuit: true };
  }
  const number = numberOf(context.parentURL);
  const mutant = mutants[number];
  if (mutant === undefined) return next(specifier, context);
  const url = urlOf(specifier, context.parentURL);
  return mutant.copied.has(url) ? { url: `${url}?mutant=${number}`, shortCircuit: true } : next(specifier, context);
}

export function load(url: string, context: Context, next: Next): unknown {
  const mutant = mutants[numberOf(url)];
  if (mutant === undefined) return next(url, context);
  const original = url.slice(0, url.lastIndexOf("?"));
  const text = (mutant.texts.get(original) ?? sources.get(original)) as string;
  // Loading source maps would dominate the run time.
  return { format: "module", source: text.replace(/^\/\/# sourceMappingURL=.*$/m, ""), shortCircuit: true };
}

function scanImports(url: string): void {
  // A match in a comment or a string may name a file that does not exist.
  if (sources.has(url) || !existsSync(new URL(url))) return;
  const text = readFileSync(new URL(url), "utf8");
  sources.set(url, text);
  for (const [, specifier = ""] of text.matchAll(IMPORT)) {
    if (specifier.startsWith("@") && !entryPoints.has(specifier))
      entryPoints.set(specifier, pathToFileURL(createRequire(url).resolve(specifier)).href);
    const imported = urlOf(specifier, url);
    importers.set(imported, (importers.get(imported) ?? new Set<string>()).add(url));
    scanImports(imported);
  }
}

function newMutant(request: MutantRequest): Mutant {
  const texts = new Map(request.texts);
  const copied = new Set(texts.keys());
  // The loop also visits the files that it adds.
  for (const url of copied) for (const importer of importers.get(url) ?? []) copied.add(importer);
  if (!copied.has(request.url))
    throw new Error(`${request.url} imports none of the files that the mutant edits: ${[...texts.keys()].join(", ")}`);
  return { texts, copied };
}
