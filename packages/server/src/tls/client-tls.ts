/** TLS for the command-line clients, from the `zookeeper.ssl.*` properties of Apache's Java client. */
import type { TLSSocket } from "node:tls";
import { filesVersion, javaScriptRuntime, NodeClock, type TlsOptions } from "@vivarium/core/runtime";
import { ConfigError, type TlsSettings } from "../config/index.ts";
import { chainOf, serverCertificateProblem } from "./client-certificate.ts";
import { HostCheck } from "./host-check.ts";
import { systemResolver } from "./host-resolver.ts";
import { RevocationChecker } from "./revocation-checker.ts";
import { filesOf, loadClientContext } from "./tls-context.ts";

export interface ClientTlsOptions {
  readonly settings: TlsSettings;
  /** Whether a certificate may match the server's address instead of the name that was dialled. */
  readonly matchesByAddress: boolean;
  /** Further names of the server, which its certificate may match too. */
  readonly otherNames?: readonly string[] | undefined;
  readonly onWarning: (message: string) => void;
}

/**
 * Reads the stores, and returns the client's `tls` option. A later connection reads them again if they have changed.
 *
 * @throws ConfigError if a store or a password cannot be used, or the runtime is not Node.js
 */
export async function openClientTls(options: ClientTlsOptions): Promise<TlsOptions> {
  // The checks below depend on OpenSSL's verdict on the chain and the CRLs.
  if (!javaScriptRuntime.isNode) {
    const message = `not supported on ${javaScriptRuntime.name}`;
    const hint = "Run the command on Node.js, or use the options --ca, --cert and --key instead.";
    throw new ConfigError([{ file: undefined, line: undefined, key: "zookeeper.client.secure", message, hint }]);
  }
  const { settings, matchesByAddress, otherNames = [], onWarning } = options;
  const files = { settings, prefix: "zookeeper.ssl.", file: undefined };
  let version = await filesVersion(filesOf(files));
  let current = await loadClientContext(files);
  if (current.skippedCiphers.length > 0) {
    onWarning(
      `zookeeper.ssl.ciphersuites: skipped ${current.skippedCiphers.join(", ")}, which Node.js does not support.`,
    );
  }
  const ocspOptions = {
    responderUrl: settings.ocspResponderUrl,
    clock: new NodeClock(),
    trusted: () => current.trusted.server,
  };
  const revocations = settings.ocsp ? new RevocationChecker(ocspOptions) : null;

  const problemOf = async (secured: TLSSocket, host: string): Promise<string | null> => {
    const problem = serverCertificateProblem(secured, current);
    const chain = chainOf(secured);
    if (problem !== null || chain === null) return problem ?? "it presented no certificate";
    const check = new HostCheck(chain[0], { ...settings, resolver: systemResolver });
    const isMatch =
      !settings.hostnameVerification ||
      [host, ...otherNames].some((name) => check.lists(name)) ||
      (matchesByAddress && (await check.matchesAddress(secured.remoteAddress ?? "")));
    if (!isMatch) return `its certificate is not for ${host} (it is ${check.description})`;
    return (await revocations?.problemOf(chain)) ?? null;
  };

  return {
    async configure(host) {
      const latest = await filesVersion(filesOf(files));
      if (latest !== version) [current, version] = [await loadClientContext(files), latest];
      return {
        secureContext: current.context,
        // `verify` decides on the chain and the host.
        rejectUnauthorized: false,
        checkServerIdentity: () => undefined,
        async verify(secured) {
          const problem = await problemOf(secured, host);
          if (problem !== null) throw new Error(`the server was rejected: ${problem}`);
        },
      };
    },
  };
}
