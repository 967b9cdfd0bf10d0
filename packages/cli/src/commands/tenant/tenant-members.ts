/** The members of a tenant as the operator types and reads them. No message repeats an ID, which may be a password. */

import { hash, randomBytes } from "node:crypto";
import type { TenantsView } from "@vivarium/client/internal";
import type { TenantMember } from "@vivarium/core/protocol";
import { type CommandLine, UsageError } from "../../command-line.ts";
import { TenantRefusedError } from "./tenant-store.ts";

const PASSWORD_BYTES = 24;

/** Reads the values of an option, each of the form `scheme:id`. @throws UsageError */
export function readMembers(line: CommandLine, option: string): TenantMember[] {
  return [...new Set(line.values(option))].map((text) => {
    const [, scheme, id] = /^([^:]+):(.+)$/s.exec(text) ?? [];
    if (scheme === undefined || id === undefined)
      throw new UsageError(`--${option} takes SCHEME:ID, such as sasl:web or x509:CN=web.`);
    if (["sasl", "x509"].includes(scheme) && /:[cdrwa]{1,5}$/.test(id))
      throw new UsageError(`--${option} takes an identity without permissions. Use ACLs to restrict a member.`);
    return { scheme, id };
  });
}

/** Returns the hash function of the servers' digest identities. @throws TenantRefusedError if they do not agree on one */
function digestAlgorithmOf({ servers }: TenantsView): string {
  const algorithms = [...new Set(servers.flatMap(({ digestAlgorithm }) => digestAlgorithm ?? []))];
  const [algorithm] = algorithms;
  if (algorithm !== undefined && algorithms.length === 1) return algorithm;
  throw new TenantRefusedError(
    algorithm === undefined
      ? "no server reported how it hashes digest passwords. Nothing was changed; check them with vivarium member list."
      : `the servers hash digest passwords differently (${algorithms.join(", ")}). Nothing was changed; give them the same DigestAuthenticationProvider.digestAlg.`,
  );
}

/** @throws UsageError for a digest member that has a password, or anything else, in place of its hash */
export function checkDigestMembers(members: readonly TenantMember[], view: TenantsView): void {
  for (const { id } of members.filter(({ scheme }) => scheme === "digest")) {
    const algorithm = digestAlgorithmOf(view);
    const text = id.slice(id.indexOf(":") + 1);
    const bytes = Buffer.from(text, "base64");
    const isHash = bytes.toString("base64") === text && bytes.length === hash(algorithm, "", "buffer").length;
    if (isHash && id.includes(":")) continue;
    throw new UsageError(
      `a digest member is digest:USER:HASH, not a password. HASH is the output of: printf USER:PASSWORD | openssl ${algorithm} -binary | base64`,
    );
  }
}

/** Generates a digest password for `user`. `login` is what a client passes to addAuth. */
export function generateLogin(user: string, view: TenantsView): { login: string; member: TenantMember } {
  const login = `${user}:${randomBytes(PASSWORD_BYTES).toString("hex")}`;
  return { login, member: { scheme: "digest", id: `${user}:${hash(digestAlgorithmOf(view), login, "base64")}` } };
}

/** Whether `pattern` names the member. A digest pattern without a hash names every password of its user. */
export function isNamedBy({ scheme, id }: TenantMember, pattern: TenantMember): boolean {
  return scheme === pattern.scheme && (id === pattern.id || (scheme === "digest" && id.startsWith(`${pattern.id}:`)));
}

/** Describes a member without its password hash. `until` is an ISO 8601 time. */
export function describeMember({ scheme, id, untilMs }: TenantMember): { id: string; until: string | null } {
  return {
    id: `${scheme}:${scheme === "digest" ? id.split(":", 1)[0] : id}`,
    until: untilMs === undefined ? null : new Date(untilMs).toISOString().replace(".000", ""),
  };
}
