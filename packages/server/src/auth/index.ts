/** Who the clients of a server are: the schemes of its ACLs, logins by SASL, proofs that end; and what they did. */
export type { AuditTrail } from "./audit/audit-trail.ts";
export type { AuditedRequest } from "./audit/audited-write.ts";
export { NO_AUDIT, openAudit } from "./audit/open-audit.ts";
export { type BuildAuthOptions, buildAuth, type ServerAuth } from "./build-auth.ts";
export type { AuthProviderModule } from "./load-auth-providers.ts";
export { ProofEnds } from "./proof-ends.ts";
export type { SessionPasswordStatus, SessionPasswords } from "./session-passwords.ts";
