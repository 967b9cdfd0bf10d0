/** TLS for the ports of a server: a Handshake for each of them, and what lies under HTTP. */
export { certificateOf } from "./client-certificate.ts";
export { Https } from "./https.ts";
export { checkMemberCertificates } from "./member-certificates.ts";
export { type OpenHandshakesOptions, openHandshakes } from "./open-handshakes.ts";
export { selfSigned } from "./self-signed.ts";
