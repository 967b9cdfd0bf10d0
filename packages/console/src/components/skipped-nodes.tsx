import { linkToNode } from "../router.ts";
import { formatCount } from "./format.ts";

const MAX_LISTED = 100;

interface SkippedNodesProps {
  readonly paths: readonly string[];
  /** Completes the summary, which starts with the number of nodes. */
  readonly reason: string;
}

/** Counts the znodes that a page does not cover, and lists the first of them on request. */
export function SkippedNodes({ paths, reason }: SkippedNodesProps) {
  if (paths.length === 0) return null;
  return (
    <details class="skipped">
      <summary>
        {formatCount(paths.length, "node")} {reason}
      </summary>
      <div>
        {paths.slice(0, MAX_LISTED).map((path) => (
          <a key={path} href={linkToNode(path)}>
            {path}
          </a>
        ))}
        {paths.length > MAX_LISTED && `and ${formatCount(paths.length - MAX_LISTED, "other")}`}
      </div>
    </details>
  );
}
