/** The membership that a server starts with. */

import { broken } from "@vivarium/core/base";
import { CONFIG_PATH, parseMembership } from "@vivarium/core/protocol";
import { ConfigError, CUT_SHORT, isAlone, type ServerConfig } from "../config/index.ts";
import type { DataTree } from "../tree/index.ts";
import { Membership } from "../zab/index.ts";

/** @param config one that says `isDistributed`, and so has an id */
export function configuredMembership(config: ServerConfig): Membership {
  const { id, joiner, membership: inForce } = config;
  const { nextMembership: next, reconfigEnabled: mayChange } = config;
  if (id === undefined) broken("a member of an ensemble has an id: the configuration was checked");
  return new Membership({ id, inForce, joiner, next, mayChange, hasOracle: config.oraclePath !== undefined });
}

/**
 * The transaction that made this membership is in the data: a file of which only this server's own line is left must not have it
 * go on alone.
 * @throws ConfigError
 */
export function checkAgainstData({ file, id, membership }: ServerConfig, { nodes }: DataTree): void {
  if (membership.version === 0 || !isAlone(membership.members, id)) return;
  const node = nodes.findPath(CONFIG_PATH);
  const known = parseMembership(Buffer.from((node < 0 ? null : nodes.data(node)) ?? []).toString());
  if ("problem" in known || known.version !== membership.version || isAlone(known.members, id)) return;
  throw new ConfigError([{ file, line: undefined, key: "dynamicConfigFile", ...CUT_SHORT }]);
}
