/** The checks of a data directory that `vivarium upgrade-check` and `vivarium migrate` share. */

import type { Zxid } from "@vivarium/core/protocol";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { zxidText } from "@vivarium/server/internal/data-files";
import { DataDirectories } from "@vivarium/server/internal/storage";
import { cannotStart, storedVerdicts } from "../doctor/examine-files.ts";
import { type Finding, REPAIR_ADVICE } from "../doctor/finding.ts";
import { type ProvenConfig, type ProvenData, proveData } from "./proven-data.ts";

/** A setting without which some nodes would not behave as they do now. */
export interface Requirement {
  /** Completes the sentence "It needs ...". */
  readonly text: string;
  isMetBy(config: ServerConfig): boolean;
}

export interface CheckedData {
  /** Null if the files cannot be loaded. */
  readonly data: ProvenData | null;
  /** Why no server should start from these files; empty if one can. */
  readonly findings: readonly Finding[];
  readonly requirements: readonly Requirement[];
}

/** The ACL schemes that a server has by default. */
const DEFAULT_SCHEMES = new Set(["world", "auth", "digest", "ip", "x509", "super"]);

/**
 * Loads the data as a starting server would, and changes nothing.
 * @param through the last zxid to read: a running server may be writing the ones after it
 */
export async function checkData(config: ProvenConfig, through: Zxid): Promise<CheckedData> {
  const data = await proveData(config, through).catch(cannotStart);
  if (Array.isArray(data)) return { data: null, findings: data, requirements: [] };
  const findings = data.differsAt === null ? [] : [digestMismatch(config.dataDir, data.differsAt)];
  // Apache ZooKeeper ignores a quarantine and a refusal, and would serve and vote with that data.
  findings.push(...(await storedVerdicts(new DataDirectories(config).snapshots, data.zxid)));
  return { data, findings, requirements: requirementsOf(data) };
}

function digestMismatch(where: string, zxid: Zxid): Finding {
  return {
    kind: "unequal-data",
    severity: "error",
    where,
    cause: "These files do not hold what the server's leader had.",
    evidence: [`The digest differs after transaction ${zxidText(zxid)}.`],
    remedy: REPAIR_ADVICE,
  };
}

function requirementsOf({ hasTtlNodes, aclSchemes }: ProvenData): Requirement[] {
  const requirements = aclSchemes
    .filter((scheme) => !DEFAULT_SCHEMES.has(scheme))
    .map((scheme) => ({
      text: `the authentication scheme ${scheme}, for ACLs name it: docs/security.md.`,
      isMetBy: (config: ServerConfig) => providesScheme(config, scheme),
    }));
  if (hasTtlNodes) {
    requirements.push({
      text: "zookeeper.extendedTypesEnabled=true, for there are nodes with a time to live.",
      isMetBy: (config) => config.extendedTypesEnabled,
    });
  }
  return requirements;
}

/** Modules named by `authProvider.N` are not loaded for a check, so any of them is assumed to provide the scheme. */
function providesScheme(config: ServerConfig, scheme: string): boolean {
  const builtIn = new Map([
    ["sasl", config.hasSaslScheme],
    ["ensemble", config.hasEnsembleScheme],
    ["key", config.hasKeyScheme],
    ["token", config.tokens.keys !== undefined],
  ]);
  return builtIn.get(scheme) === true || config.authProviders.length > 0;
}
