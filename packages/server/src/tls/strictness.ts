/** Finds the TLS stores and settings that work on Apache ZooKeeper and that this server deliberately rejects or skips. */
import { ConfigError, formatProblem, type ServerConfig } from "../config/index.ts";
import { hasWeakKey, isSignedBy, isValidAt, nameOf, weakHashOf } from "./certificate-checks.ts";
import { type CertificateUse, missingUsages, quorumUses } from "./certificate-usage.ts";
import { refusedChains } from "./refused-chains.ts";
import { loadContext, type TlsContext, type TlsFiles } from "./tls-context.ts";

export interface Strictness {
  /** Findings that would stop the server or make peers reject it, as complete sentences. */
  readonly problems: string[];
  /** Findings that affect only peers that cannot be inspected from here. */
  readonly notes: string[];
}

/** Returns the stores of every port that uses TLS: client, gateway, quorum and admin. */
export function storesOf(config: ServerConfig): (TlsFiles & { readonly uses: readonly CertificateUse[] })[] {
  const { file, clientTls, peerTls } = config;
  const clientUses: CertificateUse[] = [];
  if (config.secureClientPort !== undefined || config.clientPortUnification) clientUses.push("client_port");
  if (config.gatewayHttps) clientUses.push("https");
  const peerUses = quorumUses(config);
  if (config.adminEnabled && (config.adminForceHttps || config.adminPortUnification)) peerUses.push("https");
  const loadsPeerStores = config.sslQuorum || config.portUnification || peerUses.length > 0;
  return [
    ...(clientUses.length > 0 ? [{ settings: clientTls, prefix: "ssl.", file, uses: clientUses }] : []),
    ...(loadsPeerStores ? [{ settings: peerTls, prefix: "ssl.quorum.", file, uses: peerUses }] : []),
  ];
}

/** Inspects the stores of every port that uses TLS. */
export async function checkStrictness(config: ServerConfig): Promise<Strictness> {
  const found: Strictness = { problems: [], notes: [] };
  for (const side of storesOf(config)) {
    if (side.settings.keyStore === undefined) {
      found.problems.push(`${side.prefix}keyStore.location is not set, and HTTPS needs it.`);
      continue;
    }
    try {
      const context = await loadContext(side);
      inspect(context, side.prefix, found);
      for (const problem of refusedChains(context, side, side.uses))
        found.problems.push(`${side.prefix}keyStore.location: ${problem}.`);
      for (const { use, problem, consequence, isOnlyForJava } of missingUsages(context, side.uses)) {
        // A migration changes how members verify a certificate, but not how clients do.
        const findings = use.startsWith("quorum_") && !isOnlyForJava ? found.problems : found.notes;
        findings.push(`${side.prefix}keyStore.location: ${problem}. ${consequence} Replace the certificate.`);
      }
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      found.problems.push(...error.problems.map(formatProblem));
    }
  }
  return found;
}

function inspect(
  { chains, trusted, skippedCiphers }: TlsContext,
  prefix: string,
  { problems, notes }: Strictness,
): void {
  const nowMs = Date.now();
  const ownChains = [...chains.server, ...chains.client];
  const own = ownChains.flat();
  for (const leaf of new Set(ownChains.map(([certificate]) => certificate))) {
    if (isValidAt(leaf, nowMs)) continue;
    problems.push(
      `${prefix}keyStore.location: ${nameOf(leaf)} is valid only from ${leaf.validFrom} to ${leaf.validTo}. Renew it.`,
    );
  }
  for (const ca of trusted) {
    const subject = `${prefix}trustStore.location: ${nameOf(ca)}`;
    const isRenewed = trusted.some(
      (other) => other.subject === ca.subject && other.publicKey.equals(ca.publicKey) && isValidAt(other, nowMs),
    );
    // The certificates of the other peers are unknown, so a CA blocks the migration only if it signed this server's.
    const findings = own.some((certificate) => isSignedBy(certificate, ca)) ? problems : notes;
    if (!isRenewed) {
      findings.push(
        `${subject} is valid only from ${ca.validFrom} to ${ca.validTo}. Java still trusts it, but Vivarium rejects every peer that depends on it. Renew it, or remove it if it is unused.`,
      );
    } else if (hasWeakKey(ca)) {
      findings.push(
        `${subject} has a key that is too short, so Vivarium rejects every peer that depends on it. Replace it.`,
      );
    } else if (ca.ca && weakHashOf(ca) !== undefined) {
      notes.push(
        `${subject} is signed with ${weakHashOf(ca)}. It stays trusted, but check that the certificates it issued use SHA-256: Vivarium rejects those signed with SHA-1.`,
      );
    } else if (!ca.checkIssued(ca) && weakHashOf(ca) !== undefined) {
      notes.push(
        `${subject} is signed with ${weakHashOf(ca)}, so Vivarium may reject the peer that presents it. Reissue it with SHA-256.`,
      );
    }
  }
  if (skippedCiphers.length > 0) {
    notes.push(
      `${prefix}ciphersuites: Vivarium skips ${skippedCiphers.join(", ")}. Check that every peer supports one of the other suites.`,
    );
  }
}
