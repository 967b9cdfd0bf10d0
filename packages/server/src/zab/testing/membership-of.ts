/** Builds test memberships from lists of server IDs. */
import { formatMembership, Role, type VersionedMembership, type Zxid } from "@vivarium/core/protocol";
import { Membership } from "../membership.ts";

export function versioned(
  voters: readonly number[],
  version: Zxid,
  observers: readonly number[] = [],
): VersionedMembership {
  const members = [...voters, ...observers]
    .sort((a, b) => a - b)
    .map((id) => {
      const addresses = [{ host: `s${id}`, quorumPort: 2888, electionPort: 3888 }];
      const role = observers.includes(id) ? Role.observer : Role.participant;
      return { id, role, addresses, client: undefined };
    });
  return { members, groups: new Map(), weights: new Map(), version };
}

export function textOf(voters: readonly number[], version: Zxid, observers: readonly number[] = []): string {
  return formatMembership(versioned(voters, version, observers));
}

/**
 * Creates the Membership of the first of these voters.
 *
 * @param next the proposed membership; without it, reconfiguration is disabled
 */
export function membershipOf(voters: readonly number[], next?: VersionedMembership, hasOracle = false): Membership {
  const [id = 1] = voters;
  return new Membership({ id, active: versioned(voters, 0), next, mayChange: next !== undefined, hasOracle });
}
