import { NodeExistsError, type ZooKeeper } from "@vivarium/client";

/**
 * Nodes to create with `TestServer.seed`. Each key is a name or path, and each value is the node's data or its
 * children. To give a node both, put its data under the key "".
 * @example
 * const tree: SeedTree = { config: { "": "v1", "db/host": "localhost" }, workers: null };
 */
export type SeedTree = { [nameOrPath: string]: string | Uint8Array | null | SeedTree };

/** Returns the data by full path, parents first. Null means that the node only has to exist. */
function flatten(tree: SeedTree): Map<string, string | Uint8Array | null> {
  const dataByPath = new Map<string, string | Uint8Array | null>();
  const add = (value: SeedTree[string], parentPath: string): void => {
    if (isLeaf(value)) {
      dataByPath.set(parentPath, value);
      return;
    }
    const nodeData = value[""] ?? null;
    if (!isLeaf(nodeData))
      throw new Error(`the data of ${parentPath || "/"}, given under "", must be text, bytes or null`);
    if (parentPath !== "") dataByPath.set(parentPath, nodeData);
    for (const [key, childValue] of Object.entries(value)) {
      if (key === "") continue;
      let path = parentPath;
      for (const name of key.split("/").filter((part) => part !== "")) {
        if (path !== "" && !dataByPath.has(path)) dataByPath.set(path, null);
        path = `${path}/${name}`;
      }
      add(childValue, path);
    }
  };
  add(tree, "");
  return dataByPath;
}

function isLeaf(value: SeedTree[string]): value is string | Uint8Array | null {
  return value === null || typeof value === "string" || value instanceof Uint8Array;
}

/** Creates missing nodes and updates existing ones, unless their data is null. The requests are pipelined. */
export async function seedNodes(client: ZooKeeper, tree: SeedTree): Promise<void> {
  const writes = [...flatten(tree)].map(([path, data]) => put(client, path, data));
  await Promise.all(writes);
}

async function put(client: ZooKeeper, path: string, data: string | Uint8Array | null): Promise<void> {
  try {
    await client.create(path, data);
  } catch (error) {
    if (!(error instanceof NodeExistsError)) throw error;
    if (data !== null) await client.setData(path, data);
  }
}
