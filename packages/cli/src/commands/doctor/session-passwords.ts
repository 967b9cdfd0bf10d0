/** Checks whether session passwords are predictable, and whether all members accept each other's. */

import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { SESSION_PASSWORD_ADVICE } from "@vivarium/server/internal/service";
import { listSnapshots, readEpochs, readSessionSecret, StorageError } from "@vivarium/server/internal/storage";
import { couldNotCheck, type Diagnosis, type Finding } from "./finding.ts";
import type { ServerInfo } from "./query-servers.ts";

type SessionConfig = Pick<ServerConfig, "sessionSecretFile" | "sessionPasswords">;

/**
 * Whether a server that starts from these files would derive session passwords from a secret.
 * @param snapshots the version-2 directory of dataDir
 * @throws StorageError
 */
export async function hasSessionSecret(snapshots: string, config?: SessionConfig): Promise<boolean> {
  if (config?.sessionSecretFile !== undefined) return true;
  const disk = new NodeDisk();
  const stored = await readSessionSecret(disk, snapshots);
  return stored !== null && stored.epoch >= (await readEpochs(disk, snapshots)).currentEpoch;
}

/**
 * Checks whether a server that starts from these files would accept predictable session passwords.
 * @param config undefined if the user passed a data directory instead of a configuration file
 */
export async function examineStoredPasswords(snapshots: string, config?: SessionConfig): Promise<Diagnosis> {
  try {
    // A directory without data is reported by `examineFiles`.
    if ((await listSnapshots(new NodeDisk(), snapshots)).length === 0) return { findings: [], notes: [] };
    const evidence = await storedEvidence(snapshots, config);
    return {
      findings: [],
      notes: [],
      advisories: evidence === undefined ? [] : [predictablePasswordsFinding(snapshots, [evidence])],
    };
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return couldNotCheck(`The session secret was not checked: ${error.message}`);
  }
}

async function storedEvidence(snapshots: string, config: SessionConfig | undefined): Promise<string | undefined> {
  if (await hasSessionSecret(snapshots, config)) {
    const mode = config?.sessionPasswords ?? "secret";
    return mode === "secret" ? undefined : `session.passwords=${mode}`;
  }
  return config === undefined
    ? "No generated session secret is in use. Ignore this if zoo.cfg sets session.secretFile."
    : "No generated session secret is in use, and session.secretFile is not set.";
}

/**
 * Checks the servers that respond to `mntr`. A server without these metrics is Apache ZooKeeper.
 */
export function examineLivePasswords(servers: readonly Pick<ServerInfo, "name" | "metrics">[]): Diagnosis {
  const states = servers
    .filter(({ metrics }) => metrics.size > 0)
    .map(({ name, metrics }) => ({
      name,
      acceptsComputed: metrics.get("session_passwords_predictable") !== 0,
      issuesSecret: metrics.get("session_passwords_secret") === 1,
      secretId: metrics.get("session_secret_id") ?? 0,
    }));
  type State = (typeof states)[number];
  const accepts = (server: State, issuer: State): boolean =>
    issuer.issuesSecret ? server.secretId === issuer.secretId : server.acceptsComputed;
  const conflicts = states.flatMap((issuer) =>
    states
      .filter((server) => !accepts(server, issuer))
      .map((server) => `${server.name} refuses the session passwords that ${issuer.name} issues.`),
  );
  const weak = states.filter(({ acceptsComputed }) => acceptsComputed).map(({ name }) => name);
  return {
    findings:
      conflicts.length === 0 ? [] : [differentSecretsFinding(states.map(({ name }) => name).join(", "), conflicts)],
    notes: [],
    advisories:
      weak.length === 0
        ? []
        : [predictablePasswordsFinding(weak.join(", "), ["Computed session passwords are accepted."])],
  };
}

function predictablePasswordsFinding(where: string, evidence: readonly string[]): Finding {
  return {
    kind: "predictable-session-passwords",
    severity: "warning",
    where,
    cause: "Any client can compute the password of another session, take that session over and release its locks.",
    evidence,
    remedy: SESSION_PASSWORD_ADVICE,
  };
}

function differentSecretsFinding(where: string, evidence: readonly string[]): Finding {
  return {
    kind: "session-secrets-differ",
    severity: "error",
    where,
    cause: "A client that moves between these servers loses its session.",
    evidence,
    remedy:
      "Give every member the same session.secretFile, or none. While a member is Apache ZooKeeper, set session.passwords=computed on the others.",
  };
}
