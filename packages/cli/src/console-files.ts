// Where the page for people is that the gateway serves: `scripts/bundle.mjs` puts it beside what the command loads.

import { fileURLToPath } from "node:url";
import type { ConsoleOptions } from "@vivarium/gateway";
import type { NamedPlace, ServerConfig } from "@vivarium/server/internal/config";

/** The same for this file as tsc has built it and for the bundle, whose folders are neighbours. */
const folder = fileURLToPath(new URL("../bundle/console/", import.meta.url));

/** Undefined for none. */
export function consoleWith(
  rights: ServerConfig["gatewayConsole"],
  ensembles: readonly NamedPlace[],
): ConsoleOptions | undefined {
  return rights === "off" ? undefined : { folder, mayChange: rights === "write", ensembles };
}
