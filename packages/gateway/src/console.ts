import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { getMimeType } from "hono/utils/mime";
import type { RequestHandler } from "./http/middleware.ts";
import { Problem } from "./problem.ts";

/** An entry in the console's ensemble selector. */
export interface NamedEnsemble {
  readonly name: string;
  /** The URL of the ensemble's gateway, or null for this gateway. */
  readonly url: string | null;
}

export interface ConsoleOptions {
  /** The absolute path of the console's static files. */
  readonly folder: string;
  /** If false, the console is read-only for every user. */
  readonly isWritable: boolean;
  /** The name of this ensemble, and links to others. Default none. */
  readonly ensembles?: readonly NamedEnsemble[];
}

const BASE_PATH = "/console/";
/** File extensions of precompressed variants by content encoding, smallest first. */
const EXTENSIONS = Object.entries({ br: ".br", gzip: ".gz", "": "" });

/** The Content Security Policy: only same-origin scripts, styles and connections. */
const POLICY = [
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'",
  "frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
].join("; ");

/** Serves the console's static files below /console/. The console has only the permissions of its user. */
export function consoleHandler({ folder }: ConsoleOptions): RequestHandler {
  return async ({ req: { path } }, { header }) => {
    // Redirect "/" and "/console" to the console. The URL is relative, because a proxy may add a path prefix.
    if (!path.startsWith(BASE_PATH)) return { status: 302, headers: { location: `.${BASE_PATH}` } };
    const name = path.slice(BASE_PATH.length) || "index.html";
    const accepted = EXTENSIONS.filter(([encoding]) => (header("accept-encoding") ?? "").includes(encoding));
    for (const [encoding, extension] of /^\w[\w.-]*$/.test(name) ? accepted : []) {
      const body = await readFile(join(folder, name + extension)).catch(() => undefined);
      if (body !== undefined) return { status: 200, headers: headersOf(name, encoding), body, policy: POLICY };
    }
    throw new Problem(404, `The console has no file ${path}. Reload ${BASE_PATH}.`);
  };
}

function headersOf(name: string, encoding: string): Record<string, string> {
  // Files with a content hash in their name are immutable.
  const isNamedByContent = /-[A-Z0-9]{8}\.\w+$/.test(name);
  return {
    "content-type": getMimeType(name) ?? "application/octet-stream",
    ...(encoding !== "" && { "content-encoding": encoding }),
    vary: "accept-encoding",
    "referrer-policy": "no-referrer",
    "cache-control": isNamedByContent ? "public, max-age=31536000, immutable" : "no-cache",
  };
}
