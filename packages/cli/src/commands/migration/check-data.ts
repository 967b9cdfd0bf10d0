/** The checks of a data directory that `vivarium upgrade-check` and `vivarium migrate` share. */

import type { Zxid } from "@vivarium/core/protocol";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { zxidText } from "@vivarium/server/internal/data-files";
import { DataDirectories } from "@vivarium/server/internal/storage";
import { cannotStart, storedIntegrityFindings } from "../doctor/examine-files.ts";
import { DIGEST_ADVICE, type Finding } from "../doctor/finding.ts";
import { type VerifiedData, type VerifyConfig, verifyData } from "./verify-data.ts";

/** A setting without which some nodes would not behave as they do now. */
export interface Requirement {
  /** Completes the sentence "It needs ...". */
  readonly text: string;
  isMetBy(config: ServerConfig): boolean;
}

export interface CheckedData {
  /** Null if the files cannot be loaded. */
  readonly data: VerifiedData | null;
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
export async function checkData(config: VerifyConfig, through: Zxid): Promise<CheckedData> {
  const data = await verifyData(config, through).catch(cannotStart);
  if (Array.isArray(data)) return { data: null, findings: data, requirements: [] };
  const findings = data.differsAt === null ? [] : [digestMismatch(config.dataDir, data.differsAt)];
  // Also report files which record that this member is quarantined or was refused by the cluster. Apache ZooKeeper
  // ignores those files, and would serve and vote with the untrusted data.
  findings.push(...(await storedIntegrityFindings(new DataDirectories(config).snapshots, data.zxid)));
  return { data, findings, requirements: requirementsOf(data) };
}

function digestMismatch(where: string, zxid: Zxid): Finding {
  return {
    kind: "data-mismatch",
    severity: "error",
    where,
    cause: "The data in these files does not match the leader's digests.",
    evidence: [`The digest differs after transaction ${zxidText(zxid)}.`],
    remedy: DIGEST_ADVICE,
  };
}

function requirementsOf({ hasTtlNodes, aclSchemes }: VerifiedData): Requirement[] {
  const requirements = aclSchemes
    .filter((scheme) => !DEFAULT_SCHEMES.has(scheme))
    .map((scheme) => ({
      text: `the authentication scheme ${scheme}, because ACLs use it. See docs/operations/authentication.md.`,
      isMetBy: (config: ServerConfig) => providesScheme(config, scheme),
    }));
  if (hasTtlNodes) {
    requirements.push({
      text: "extendedTypesEnabled=true, because the data contains TTL nodes.",
      isMetBy: (config) => config.extendedTypesEnabled,
    });
  }
  return requirements;
}

/**
 * Whether a configuration provides an authentication scheme. Modules named by `authProvider.N` are not loaded for this
 * check, so any such module is assumed to provide it.
 */
function providesScheme(config: ServerConfig, scheme: string): boolean {
  const builtIn = new Map([
    ["sasl", config.hasSaslScheme],
    ["ensemble", config.hasEnsembleScheme],
    ["key", config.hasKeyScheme],
    ["token", config.tokens.keys !== undefined],
  ]);
  return builtIn.get(scheme) === true || config.authProviders.length > 0;
}
