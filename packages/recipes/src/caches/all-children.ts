import {
  BadVersionError,
  type CallOptions,
  type GetChildrenResult,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import { retryInSession } from "@vivarium/client/internal";

/**
 * Lists a node's children page by page, retrying through outages. Children that are created or deleted meanwhile may be
 * missing. The Stat is that of the last page, so its pzxid covers those deletions.
 * @throws NoNodeError, NoAuthError
 */
export async function allChildren(zk: ZooKeeper, path: string, limits: CallOptions): Promise<GetChildrenResult> {
  let listing = zk.listChildren(path, limits);
  let names: string[] = [];
  // After an error, this continues with the page that failed.
  const readPages = async (): Promise<GetChildrenResult> => {
    for (;;) {
      for await (const { children, stat, next } of listing.pages()) {
        for (const name of children) names.push(name);
        if (next === undefined) return { children: names, stat };
      }
    }
  };
  for (;;) {
    try {
      return await retryInSession(zk, readPages);
    } catch (error) {
      // The client has moved to a server that has no paged listing, or that is behind the cursor.
      const isCursorRefused = error instanceof UnimplementedError || error instanceof BadVersionError;
      if (listing.cursor === undefined || !isCursorRefused) throw error;
    }
    listing = zk.listChildren(path, limits);
    names = [];
  }
}
