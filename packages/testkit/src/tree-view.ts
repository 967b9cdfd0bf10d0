/** Reads a running server's tree directly from memory, without creating a session or a watch. */
import type { ACL, Stat } from "@vivarium/core/protocol";
import type { ServerInService } from "@vivarium/server/internal/service";

/** Node data by path, in depth-first order with sorted siblings. Valid UTF-8 is a string, and other data is bytes. */
export type TreeDump = Record<string, string | Uint8Array | null>;

/** A snapshot of one node. */
export interface TestNode {
  /** A string if the data is valid UTF-8, otherwise bytes. Null if the node has no data. */
  data: string | Uint8Array | null;
  /** The node's Stat. */
  stat: Stat;
  /** The node's ACL. */
  acl: readonly ACL[];
  /** The sorted names of its children. */
  children: string[];
}

type Tree = ServerInService["tree"];

const NONE = -1;
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns all descendants of `under` by relative path, parents first. */
export function dumpTree(tree: Tree, under: string): TreeDump {
  const dump: TreeDump = {};
  const visit = (node: number, path: string): void => {
    for (const child of children(tree, node)) {
      const childPath = `${path}/${child.name}`;
      // Skip ZooKeeper's system nodes.
      if (under === "/" && childPath === "/zookeeper") continue;
      dump[childPath] = decodeIfUtf8(tree.nodes.data(child.node));
      visit(child.node, childPath);
    }
  };
  visit(requireNode(tree, under), "");
  return dump;
}

export function findNode(tree: Tree, path: string): TestNode | undefined {
  const node = tree.nodes.findPath(path === "/" ? "" : path);
  if (node === NONE) return undefined;
  return {
    data: decodeIfUtf8(tree.nodes.data(node)),
    stat: tree.nodes.stat(node),
    acl: tree.acls.get(tree.nodes.aclId(node)) ?? [],
    children: children(tree, node).map(({ name }) => name),
  };
}

function requireNode(tree: Tree, path: string): number {
  const node = tree.nodes.findPath(path === "/" ? "" : path);
  if (node === NONE) throw new Error(`there is no node ${path} on the test server`);
  return node;
}

function children(tree: Tree, parent: number): { name: string; node: number }[] {
  const entries: { name: string; node: number }[] = [];
  for (let node = tree.nodes.firstChild(parent); node !== NONE; node = tree.nodes.nextSibling(node)) {
    entries.push({ name: tree.nodes.name(node), node });
  }
  return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function decodeIfUtf8(data: Uint8Array | null): string | Uint8Array | null {
  if (data === null) return null;
  try {
    return utf8.decode(data);
  } catch {
    return data.slice();
  }
}
