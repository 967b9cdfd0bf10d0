/** The interfaces that plug-ins implement. They are stable API, so this module imports nothing. */

export type { AuthContext, AuthId, AuthProvider, AuthResult, CertificateNames } from "./auth-provider.ts";
