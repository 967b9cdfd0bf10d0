import { pathProblem } from "@vivarium/core/protocol";
import { ShellUsageError } from "./shell-usage-error.ts";
import { quoted } from "./tokens.ts";

/**
 * Returns the absolute path for an argument. A malformed path is never repaired: it usually comes from an empty
 * variable, as in `/topics/$TOPIC`, so the repaired path would name another znode.
 *
 * @param base the path against which a relative path is resolved. Without it, the path must be absolute.
 * @throws ShellUsageError if the path is invalid
 */
export function resolvePath(token: string, base?: string): string {
  const invalid = (problem: string) => new ShellUsageError(`Invalid path ${quoted(token)}: ${problem}.`);
  if (token === "-") throw invalid("only cd accepts - for the previous node");
  let path = token;
  if (base !== undefined && token !== "" && !token.startsWith("/")) {
    const names = base === "/" ? [] : base.slice(1).split("/");
    for (const name of token.split("/")) {
      if (name === "") throw invalid("a path must not end with / or contain an empty name");
      if (name === ".." && names.length === 0) throw invalid("the root has no parent");
      if (name === "..") names.pop();
      else if (name !== ".") names.push(name);
    }
    path = `/${names.join("/")}`;
  }
  const problem = pathProblem(path);
  if (problem !== undefined) throw invalid(problem);
  return path;
}
