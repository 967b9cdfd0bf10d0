/** The entry point of the ensemble code. It is imported lazily, so that a standalone server does not load it. */
import type { ServerConfig } from "../config/index.ts";
import { canPeersRepair } from "./integrity/member-repair.ts";
import { configuredMembership } from "./membership/configured-membership.ts";

export { surveyMembers } from "./integrity/member-survey.ts";
export { QuorumPeer } from "./quorum-peer.ts";

/** Whether the other voters of a configured ensemble can form a quorum without this server. */
export function hasPeersToRepairFrom(config: ServerConfig): boolean {
  return canPeersRepair(configuredMembership(config));
}
