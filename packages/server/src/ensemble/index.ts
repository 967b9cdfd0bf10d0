/** The entry point of the ensemble code. It is imported lazily, so that a standalone server does not load it. */
import type { ServerConfig } from "../config/index.ts";
import type { StandaloneServerOptions } from "../service/index.ts";
import { ensembleSettings } from "./ensemble-settings.ts";
import { canPeersRepair } from "./integrity/member-repair.ts";
import { configuredMembership } from "./membership/configured-membership.ts";
import { QuorumPeer } from "./quorum-peer.ts";

export { surveyMembers } from "./integrity/member-survey.ts";
export type { QuorumPeer };

/** Creates a QuorumPeer without starting it. @throws ConfigError */
export function newPeer(options: StandaloneServerOptions): QuorumPeer {
  const { config } = options;
  const settings = ensembleSettings(config);
  return new QuorumPeer({ ...options, settings, membership: configuredMembership(config) });
}

/** Whether the other voters of a configured ensemble can form a quorum without this server. */
export function hasPeersToRepairFrom(config: ServerConfig): boolean {
  return canPeersRepair(configuredMembership(config));
}
