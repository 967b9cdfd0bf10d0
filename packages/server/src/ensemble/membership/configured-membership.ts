import { unreachable } from "@vivarium/core/base";
import { CONFIG_PATH, parseMembership } from "@vivarium/core/protocol";
import { ConfigError, isOnlyVoter, type ServerConfig, TRUNCATED_DYNAMIC_FILE } from "../../config/index.ts";
import type { DataTree } from "../../tree/index.ts";
import { Membership } from "../../zab/index.ts";

/**
 * Builds the membership that a server starts with.
 *
 * @param config must have `isDistributed` set, which guarantees a server ID
 */
export function configuredMembership(config: ServerConfig): Membership {
  const { id, joiner, membership: active } = config;
  const { nextMembership: next, reconfigEnabled: mayChange } = config;
  if (id === undefined) unreachable("a validated ensemble configuration has a server ID");
  return new Membership({ id, active, joiner, next, mayChange, hasOracle: config.oraclePath !== undefined });
}

/**
 * Detects a truncated dynamic configuration file. If the file lists only this server, but `/zookeeper/config` lists
 * other servers for the same version, the server must not start as a single-server cluster.
 *
 * @throws ConfigError
 */
export function checkAgainstData({ file, id, membership }: ServerConfig, { nodes }: DataTree): void {
  if (membership.version === 0 || !isOnlyVoter(membership.members, id)) return;
  const node = nodes.findPath(CONFIG_PATH);
  const storedMembership = parseMembership(Buffer.from((node < 0 ? null : nodes.data(node)) ?? []).toString());
  if (
    "problem" in storedMembership ||
    storedMembership.version !== membership.version ||
    isOnlyVoter(storedMembership.members, id)
  )
    return;
  throw new ConfigError([{ file, line: undefined, key: "dynamicConfigFile", ...TRUNCATED_DYNAMIC_FILE }]);
}
