import { type CallOptions, NoNodeError, type ZooKeeper } from "@vivarium/client";

/**
 * Lists the children of a node a page at a time, because other clients decide how much memory the whole list takes. A
 * missing node has none.
 */
export async function* pagesOfNames(
  zk: ZooKeeper,
  path: string,
  limits: CallOptions = {},
): AsyncGenerator<string[], void, undefined> {
  try {
    for await (const { children } of zk.listChildren(path, limits).pages()) yield children;
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
  }
}
