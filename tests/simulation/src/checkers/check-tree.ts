import type { RunningServer } from "@vivarium/server/internal/service";
import type { CommittedHistory } from "./committed-history.ts";
import { text } from "./committed-txn.ts";
import type { ModelNode } from "./model.ts";
import { violation } from "./violation.ts";

type Tree = RunningServer["server"]["tree"];

const NONE = -1;
const ROOT = 0;

/** Compares a server's tree with the model, node by node. */
export function checkTree(
  server: string,
  tree: Tree,
  committedHistory: Pick<CommittedHistory, "model" | "report">,
): void {
  const { nodes: expected } = committedHistory.model;
  let count = 0;
  const reportMismatch = (what: string, path: string): void =>
    committedHistory.report(violation("every server has the complete tree", `${server}: ${what}`, server, path));
  const visit = (node: number, path: string): void => {
    if (path === "/zookeeper") return;
    count++;
    const model = expected.get(path === "" ? "/" : path);
    if (model === undefined) return reportMismatch(`${path} should not exist`, path);
    const problem = difference(tree, node, model);
    if (problem !== undefined) reportMismatch(`${path || "/"}: ${problem}`, path);
    for (let child = tree.nodes.firstChild(node); child !== NONE; child = tree.nodes.nextSibling(child)) {
      visit(child, `${path}/${tree.nodes.name(child)}`);
    }
  };
  visit(ROOT, "");
  const expectedPaths = [...expected.keys()].filter((path) => !path.startsWith("/zookeeper"));
  if (count !== expectedPaths.length) reportMismatch(`${count} nodes instead of ${expectedPaths.length}`, "/");
  const sessions = [...committedHistory.model.sessions.values()].filter(({ closedAt }) => closedAt === null);
  if (tree.sessions.size !== sessions.length) {
    reportMismatch(`${tree.sessions.size} sessions instead of ${sessions.length}`, "/");
  }
}

function difference(tree: Tree, node: number, model: ModelNode): string | undefined {
  const stat = tree.nodes.stat(node);
  const pairs: [string, unknown, unknown][] = [
    ["data", text(tree.nodes.data(node)), model.data],
    ["czxid", stat.czxid, model.czxid],
    ["mzxid", stat.mzxid, model.mzxid],
    ["pzxid", stat.pzxid, model.pzxid],
    ["version", stat.version, model.version],
    ["cversion", stat.cversion, model.cversion],
    ["ephemeralOwner", stat.ephemeralOwner, model.owner],
    ["numChildren", stat.numChildren, model.childCount],
  ];
  const mismatch = pairs.find(([, actual, expected]) => actual !== expected);
  return mismatch === undefined ? undefined : `${mismatch[0]} is ${mismatch[1]} instead of ${mismatch[2]}`;
}
