// Parses Kerberos principals (`service/host@REALM`) and maps them to short names with `security.auth_to_local`. The
// rules are those of Apache's KerberosName, which come from Hadoop. Names without a realm, such as DIGEST-MD5 users,
// are not mapped.

import { compileJavaRegex, compileJavaReplacement } from "./java-regex.ts";
import { type Kind, type Parsed, withJavaRegex } from "./kinds.ts";

export interface Principal {
  readonly service: string;
  readonly host: string | undefined;
  readonly realm: string | undefined;
}

/** Returns undefined if the name is not a valid principal, and so is not valid in a `sasl` ACL. */
export function readPrincipal(name: string): Principal | undefined {
  const [, service, host, realm] = /^([^/@]*)(?:\/([^/@]*))?@([^/@]*)$/.exec(name) ?? [];
  if (service !== undefined) return { service, host, realm };
  return name.includes("@") ? undefined : { service: name, host: undefined, realm: undefined };
}

/** DEFAULT maps a principal in the default realm to its first component. For other rules, see `applyRule`. */
type Rule = "DEFAULT" | MappingRule;

/** `RULE:[parts:format](only)s/pattern/replacement/g` */
interface MappingRule {
  readonly parts: number;
  readonly format: string;
  readonly filter: RegExp | undefined;
  readonly substitute: ((name: string) => string) | undefined;
}

export type NameRules = readonly Rule[];

const RULE = /\s*(?:(DEFAULT)|RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s\/([^/]*)\/([^/]*)\/(g)?)?)\s*/y;

/** @throws JavaRegexError */
function readRules(text: string): Parsed<NameRules> {
  const rules: Rule[] = [];
  for (let at = 0; at < text.length; at = RULE.lastIndex) {
    RULE.lastIndex = at;
    const match = RULE.exec(text);
    if (match === null) {
      return { problem: "auth_to_local rules, for example RULE:[1:$1@$0](.*@EXAMPLE.COM)s/@.*// DEFAULT" };
    }
    const [, isDefault, count, format = "", filter, from, replacement = "", global] = match;
    if (isDefault !== undefined) {
      rules.push("DEFAULT");
      continue;
    }
    const parts = Number(count);
    // Apache fails at each login if the format refers to a missing component. Substituting an empty string could give
    // two users the same identity.
    const invalid = format.match(/\$\d*/g)?.find((token) => token === "$" || Number(token.slice(1)) > parts);
    if (invalid !== undefined) return { problem: `only $0 to $${parts} in [${parts}:${format}], not ${invalid}` };
    const all = global !== undefined;
    rules.push({
      parts,
      format,
      filter: filter === undefined ? undefined : compileJavaRegex(filter).whole,
      substitute: from === undefined ? undefined : compileJavaReplacement(compileJavaRegex(from), { replacement, all }),
    });
  }
  return { value: rules };
}

export const nameRules: Kind<NameRules> = {
  label: "rules",
  parse: (text) => withJavaRegex(() => readRules(text.trim())),
};

function applyRule(rule: Rule, { service, host, realm = "" }: Principal, defaultRealm: string): string | undefined {
  if (rule === "DEFAULT") return realm === defaultRealm ? service : undefined;
  const parts = [realm, service, ...(host === undefined ? [] : [host])];
  if (parts.length - 1 !== rule.parts) return undefined;
  const name = rule.format.replace(/\$(\d+)/g, (_, at) => parts[Number(at)] ?? "");
  if (rule.filter?.test(name) === false) return undefined;
  return rule.substitute === undefined ? name : rule.substitute(name);
}

export interface NameMapping {
  readonly rules: NameRules;
  /** The default realm in krb5.conf, or "" if there is none. */
  readonly defaultRealm: string;
  readonly keepsHost: boolean;
  readonly keepsRealm: boolean;
}

/** Returns the ACL ID for an authenticated name. A name that matches no rule is returned unchanged. */
export function saslId(name: string, { rules, defaultRealm, keepsHost, keepsRealm }: NameMapping): string {
  const principal = readPrincipal(name);
  if (principal?.realm === undefined) return name;
  for (const rule of rules) {
    const short = applyRule(rule, principal, defaultRealm);
    if (short === undefined) continue;
    if (/[/@]/.test(short)) return name;
    const host = keepsHost && principal.host !== undefined ? `/${principal.host}` : "";
    return `${short}${host}${keepsRealm ? `@${principal.realm}` : ""}`;
  }
  return name;
}
