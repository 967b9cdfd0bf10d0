import { escapeControls } from "@vivarium/core/base";
import type { TenantView } from "../tree/index.ts";

/**
 * Returns a function that formats the paths of one response. A four-letter word has no credentials, so the names below a
 * tenant's root are replaced with numbered placeholders.
 */
export function pathPrinter(tenants: TenantView): (path: string) => string {
  let hiddenCount = 0;
  return (path) => {
    const root = tenants.of(path)?.path ?? path;
    return escapeControls(root === path ? path : `${root}/(hidden ${++hiddenCount})`);
  };
}
