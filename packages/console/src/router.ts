/** Client-side routing. The current view and znode are kept in the URL fragment, so links and the Back button work. */
import { signal } from "@preact/signals";

export const VIEWS = ["nodes", "search", "watch", "locks", "clients", "ensemble"] as const;
export type View = (typeof VIEWS)[number];

export interface Route {
  readonly view: View;
  /** The path of the selected znode. */
  readonly path: string;
}

function parseRoute(hash: string): Route {
  const [, view = "", rest = ""] = /^#\/(\w+)(\/.*)?$/.exec(hash) ?? [];
  let path = "/";
  try {
    path = decodeURIComponent(rest) || "/";
  } catch {
    // A hand-typed URL may have invalid percent-encoding. Fall back to the root.
  }
  return { view: VIEWS.find((each) => each === view) ?? "nodes", path };
}

export const currentRoute = signal(parseRoute(location.hash));
addEventListener("hashchange", () => {
  currentRoute.value = parseRoute(location.hash);
});

export const linkTo = ({ view, path = "" }: { view: View; path?: string }): string =>
  `#/${view}${path.split("/").map(encodeURIComponent).join("/")}`;

export const linkToNode = (path: string): string => linkTo({ view: "nodes", path });

export function goToNode(path: string): void {
  location.hash = linkToNode(path);
}
