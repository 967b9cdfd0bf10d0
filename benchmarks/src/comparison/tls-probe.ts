import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:tls";
import { HOST } from "./server-probes.ts";

const HANDSHAKE_DEADLINE_MS = 30_000;

/**
 * Checks that a port uses TLS with the expected version and cipher suite. A server only warns about a setting that it
 * does not know, and the benchmark would then compare different things.
 *
 * @param certificate Path of a PEM file with the client's key and certificate.
 * @throws Error if the handshake fails or has another result.
 */
export async function expectTls(
  port: number,
  certificate: string,
  { protocol, cipherSuite }: { readonly protocol: string; readonly cipherSuite: string },
): Promise<void> {
  const expected = `${protocol} with ${cipherSuite}`;
  const pem = readFileSync(certificate);
  const socket = connect({ host: HOST, port, key: pem, cert: pem, rejectUnauthorized: false });
  const actual = await once(socket, "secureConnect", { signal: AbortSignal.timeout(HANDSHAKE_DEADLINE_MS) }).then(
    () => `${socket.getProtocol()} with ${socket.getCipher().standardName}`,
    (error: Error) => `a failed handshake (${error.message})`,
  );
  socket.destroy();
  if (actual !== expected) throw new Error(`expected ${expected} on port ${port}, got ${actual}`);
}
