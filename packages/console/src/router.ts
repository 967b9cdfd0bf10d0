/** Client-side routing. The current view and znode are kept in the URL fragment, so links and the Back button work. */
import { signal } from "@preact/signals";
import { pathProblem } from "@vivarium/core/protocol";
import { guardNavigation } from "./navigation-guard.ts";

export const VIEWS = [
  "overview",
  "nodes",
  "services",
  "search",
  "watch",
  "locks",
  "clients",
  "ensemble",
  "tenants",
] as const;
export type View = (typeof VIEWS)[number];

export interface Route {
  readonly view: View;
  /** The path of the selected znode. */
  readonly path: string;
  /** Why the path in a hand-typed URL is invalid. No view is shown then, and `path` is the root. */
  readonly problem?: string;
  /** The selected session on the Clients page. */
  readonly session?: string;
}

function parseRoute(hash: string): Route {
  const session = /^#\/clients\?session=(0x[0-9a-f]+)$/.exec(hash)?.[1];
  if (session !== undefined) return { view: "clients", path: "/", session };
  const [, name = "", rest = ""] = /^#\/(\w+)(\/.*)?$/.exec(hash) ?? [];
  const view = VIEWS.find((each) => each === name) ?? (rest === "" ? "overview" : "nodes");
  try {
    const path = decodeURIComponent(rest) || "/";
    const problem = pathProblem(path);
    return problem === undefined ? { view, path } : { view, path: "/", problem };
  } catch {
    return { view, path: "/", problem: "its percent-encoding is malformed; write % as %25" };
  }
}

export const currentRoute = signal(parseRoute(location.hash));
guardNavigation({
  leavesPage: () => JSON.stringify(parseRoute(location.hash)) !== JSON.stringify(currentRoute.peek()),
  navigate() {
    currentRoute.value = parseRoute(location.hash);
  },
});

export const linkTo = ({ view, path = "" }: { view: View; path?: string }): string =>
  `#/${view}${path.split("/").map(encodeURIComponent).join("/")}`;

export const linkToNode = (path: string): string => linkTo({ view: "nodes", path });

export const linkToSession = (session: string): string => `#/clients?session=${session}`;

export function goToNode(path: string): void {
  location.hash = linkToNode(path);
}
