/** Client authentication and auditing: ACL schemes, SASL, credential expiry, session passwords and the audit log. */
export type { AuditTrail } from "./audit/audit-trail.ts";
export type { AuditedRequest } from "./audit/audited-write.ts";
export { NO_AUDIT, openAudit } from "./audit/open-audit.ts";
export { type BuildAuthOptions, buildAuth, type ServerAuth, x509ProviderOf } from "./build-auth.ts";
export { CredentialExpiry } from "./credential-expiry.ts";
export { IpProvider, ipId } from "./ip-provider.ts";
export type { AuthProviderModule } from "./load-auth-providers.ts";
export { requiredSchemes } from "./required-authentication.ts";
export type { SessionPasswordStatus, SessionPasswords } from "./session-passwords.ts";
