import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { errorMessage } from "@vivarium/core/base";
import { x509ProviderOf } from "@vivarium/server/internal/auth";
import { parseConfig } from "@vivarium/server/internal/config";
import { certificateNames } from "@vivarium/server/internal/tls";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { readSettings } from "../server/server-command.ts";
import { podHost, readRelease } from "./release.ts";

/**
 * `vivarium kubernetes check-console`: keeps the console from starting with a certificate that has the rights of a server
 * or of the superuser. The chart cannot check this, because it knows only the names of the Secrets.
 */
export async function checkConsoleCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const problem = await problemOf(line);
  if (problem === undefined) return ExitCode.ok;
  terminal.printError(
    `vivarium kubernetes check-console: the console's certificate ${problem}. All callers of the console would share its rights. Put a certificate that was issued for the console alone in the Secret of tls.client.consoleSecretName.\n`,
  );
  return ExitCode.unexpected;
}

async function problemOf(line: CommandLine): Promise<string | undefined> {
  const [certificate, ...intermediates] = await readCertificates(line, "cert");
  if (certificate === undefined) throw new UsageError("--cert: the file has no certificate in PEM format.");

  const serverHost = podHost(readRelease(line), 1);
  if (certificate.checkHost(serverHost) !== undefined) return `is valid for the server ${serverHost}`;

  const quorumCas = await readCertificates(line, "quorum-ca");
  const issuers = [...intermediates, ...(await readCertificates(line, "ca")), ...quorumCas];
  // The loop also visits the issuers that it adds.
  const chain = new Set([certificate]);
  for (const link of chain) {
    if (quorumCas.some(({ publicKey }) => publicKey.equals(link.publicKey)))
      return "is trusted on the quorum ports; give tls.quorum a CA that signs no other certificates";
    for (const issuer of issuers) if (link.verify(issuer.publicKey)) chain.add(issuer);
  }

  const { config } = parseConfig({ overrides: readSettings(line.values("set")) });
  const ids = x509ProviderOf(config).idsOf(certificateNames(certificate.raw));
  const superuser = ids?.find(({ scheme }) => scheme === "super");
  return superuser && `identifies the superuser, ${superuser.id}`;
}

/** Reads the PEM file of an option. Returns no certificates if the option is not set. @throws UsageError */
async function readCertificates(line: CommandLine, option: string): Promise<X509Certificate[]> {
  const file = line.value(option);
  try {
    const text = file === undefined ? "" : await readFile(file, "utf8");
    return text
      .split(/(?=-----BEGIN )/)
      .filter((block) => block.startsWith("-----BEGIN CERTIFICATE-----"))
      .map((block) => new X509Certificate(block));
  } catch (error) {
    throw new UsageError(`--${option}: ${errorMessage(error)}.`);
  }
}
