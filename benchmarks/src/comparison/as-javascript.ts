import { join } from "node:path";
import { buildSync } from "esbuild";

/**
 * Bundles a module of this folder for a process that is measured, and returns the path. Stripping its types there would
 * add to that process's memory and start-up time.
 */
export function asJavaScript(name: string): string {
  const outfile = join(import.meta.dirname, "../../../.cache/bench", `${name}.mjs`);
  const entryPoints = [join(import.meta.dirname, `${name}.ts`)];
  // esbuild would warn at each call that it does not know the target of tsconfig.json.
  buildSync({
    entryPoints,
    outfile,
    logLevel: "error",
    bundle: true,
    packages: "external",
    platform: "node",
    format: "esm",
  });
  return outfile;
}
