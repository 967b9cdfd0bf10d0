import type { Socket } from "node:net";
import { type SecureContext, TLSSocket } from "node:tls";

/** The server's side of TLS, laid over a socket that was accepted. Every failure of TLS ends it, with an "error". */
export function serverSocket(socket: Socket, secureContext: SecureContext, requestCert: boolean): TLSSocket {
  const secured = new TLSSocket(socket, { isServer: true, secureContext, requestCert });
  // Outside a `tls.Server`, Node.js tells of a damaged record by this event alone, and leaves the connection open and deaf.
  return secured.on("_tlsError", (error: Error) => secured.destroy(error));
}
