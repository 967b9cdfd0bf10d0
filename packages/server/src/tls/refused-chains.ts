import { nameOf } from "./certificate-checks.ts";
import type { CertificateUse } from "./certificate-usage.ts";
import { chainCostProblem } from "./chain-cost.ts";
import type { TlsContext, TlsFiles } from "./tls-context.ts";
import { handshakeLimitOf } from "./tls-transport.ts";

/** The size of a client's handshake without its chain: a ClientHello with a post-quantum key, and an RSA signature. */
const OTHER_HANDSHAKE_BYTES = 2500;

/**
 * Describes this server's own chains that other members with the same settings would refuse before they verify them. Each
 * result is a sentence without its full stop.
 */
export function refusedChains({ chains }: TlsContext, files: TlsFiles, uses: readonly CertificateUse[]): string[] {
  if (!uses.includes("quorum_client")) return [];
  const { bytes, setting } = handshakeLimitOf(files);
  return chains.client.flatMap((chain) => {
    const certificates = chain.map(({ raw }) => raw);
    const neededBytes = certificates.reduce((sum, { length }) => sum + length, OTHER_HANDSHAKE_BYTES);
    const problem =
      neededBytes > bytes
        ? `its handshake has about ${neededBytes} bytes, but the limit is ${bytes}: raise ${setting} on every member`
        : chainCostProblem(certificates, { bytes, setting });
    return problem === null ? [] : `Vivarium members refuse ${nameOf(chain[0])}, because ${problem}`;
  });
}
