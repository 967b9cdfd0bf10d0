import type { Responses } from "@vivarium/gateway/responses";
import type { Lifetime } from "@vivarium/tree-sync";

type Change = Pick<Responses["history"]["changes"][number], "zxid" | "what" | "kind" | "ttlMs">;

/**
 * Returns the delete that ended the chosen version, if it is listed.
 * @param changes the znode's history, oldest first
 */
export function deletionOf<T extends Change>(changes: readonly T[], chosen: Change): T | undefined {
  const start = changes.findIndex(({ zxid, what }) => zxid === chosen.zxid && what === chosen.what);
  return changes.slice(start).find(({ what }) => what === "deleted");
}

/**
 * The lifetime with which a deleted znode is created again.
 * @returns undefined if the history does not show the znode's kind
 * @throws if the znode was ephemeral, because a persistent copy of a lock or a registration would never go away
 */
export function restoredLifetime(changes: readonly Change[], chosen: Change): Lifetime | undefined {
  const { kind, ttlMs } = deletionOf(changes, chosen) ?? {};
  if (kind === "ephemeral") throw new Error("This node was ephemeral, so only its own client can create it again.");
  if (ttlMs !== undefined) return { ttlMs };
  return kind === "ttl" ? undefined : kind;
}
