import { ROLES_PATH } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { DataDirectories, readVoteRestriction } from "@vivarium/server/internal/storage";
import type { VerifiedData } from "./verify-data.ts";

/** No `--ignore` overrides this, because a tenant's znodes usually have open ACLs. */
export const TENANTS_PROBLEM =
  "Apache ZooKeeper cannot enforce tenants, so their data would be open. Protect it with ACLs, and run vivarium tenant remove NAME --release-data for each tenant, including removed ones.";

/** Reports the protections of this server that Apache ZooKeeper would ignore without an error. */
export async function lostProtections(config: ServerConfig, { hasRoles }: VerifiedData): Promise<string[]> {
  const problems: string[] = [];
  if (hasRoles) {
    problems.push(
      `Apache ZooKeeper ignores the roles, so every node that only they protect would be open. Protect those nodes with ACLs, and delete ${ROLES_PATH}.`,
    );
  }
  const hashed = [...(config.clientLogin?.users ?? []), ...(config.quorumLogin?.accepts.users ?? [])]
    .filter(([, secret]) => secret.startsWith("SCRAM-SHA-256$"))
    .map(([user]) => user);
  if (hashed.length > 0) {
    problems.push(
      `The JAAS file has a hashed password for ${hashed.join(", ")}, and Apache ZooKeeper would accept the hash itself as the password. Replace or remove those entries.`,
    );
  }
  if (config.sslQuorum && !config.allowUnlistedServers) {
    problems.push(
      "Apache ZooKeeper ignores ssl.quorum.allowUnlistedServers=false, so any certificate from the quorum's CA could join the ensemble. Give the quorum a CA that signs no other certificates, and remove the setting.",
    );
  }
  const restriction = await readVoteRestriction(new NodeDisk(), new DataDirectories(config).snapshots);
  if (restriction !== null && restriction.isLifted !== true) {
    problems.push(
      `This member may have lost writes (${restriction.reason}), and Apache ZooKeeper would vote without them. Let it sync with the leader first.`,
    );
  }
  return problems;
}
