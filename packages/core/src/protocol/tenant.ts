/** The stored form of a tenant, and a server's report of its usage. See docs/operations/tenants.md. */

import type { Id } from "./acl.ts";
import { PROC_PATH, pathProblem } from "./path.ts";

/** Has one child for each tenant, whose data is the tenant's definition. Only a superuser can read or change them. */
export const TENANTS_PATH = "/zookeeper/tenants";
/** A virtual node that holds the {@link TenantReport} of the server that answers, as JSON. Only a superuser can read it. */
export const TENANT_REPORT_PATH = "/zookeeper/tenant-report";

export const MAX_TENANTS = 2000;
export const MAX_TENANT_MEMBERS = 100;
/** The most characters in a tenant's path, and in a member's identity. */
const MAX_TEXT_LENGTH = 1000;
const FORMAT_VERSION = 1;

export interface TenantMember extends Id {
  readonly scheme: string;
  readonly id: string;
  /** The time since the Unix epoch at which the membership ends. */
  readonly untilMs?: number;
}

/** A limit that is missing does not apply. */
export interface TenantLimits {
  /** The most znodes in the subtree, including its root. */
  readonly znodes?: number;
  /** The most bytes of data in the subtree. */
  readonly bytes?: number;
  /** The most requests per second on each server. */
  readonly rate?: number;
}

export interface Tenant {
  readonly name: string;
  /** The root of the subtree. */
  readonly path: string;
  readonly members: readonly TenantMember[];
  readonly limits: TenantLimits;
  /** A removed tenant has no members. Its definition stays as long as its data, which it keeps from other clients. */
  readonly isRemoved: boolean;
}

/** What one server knows about a tenant. The counters start when the server does, or when the tenant is added. */
export interface TenantUsage {
  readonly name: string;
  readonly path: string;
  readonly limits: TenantLimits;
  readonly isRemoved: boolean;
  readonly znodes: number;
  readonly bytes: number;
  /** The sessions that are connected to this server, and have sent a request for the subtree as a member. */
  readonly sessions: number;
  /** Counted as the rate limit counts them. Includes the throttled ones. */
  readonly requests: number;
  /** The requests that the rate limit has delayed or refused. */
  readonly throttled: number;
}

export interface TenantReport {
  /** The hash function of this server's digest identities, as Node.js names it, such as "sha1". */
  readonly digestAlgorithm: string;
  /** Whether this server lets any client change the membership, as it does with `skipACL` and `reconfigEnabled`. */
  readonly isReconfigOpen: boolean;
  readonly tenants: readonly TenantUsage[];
}

/** An invalid definition of a tenant. */
export class TenantError extends Error {
  override readonly name = "TenantError";
}

export function formatTenant({ path, members, limits, isRemoved }: Tenant): string {
  return JSON.stringify({ version: FORMAT_VERSION, path, members, limits, isRemoved });
}

/** @throws TenantError */
export function checkTenantName(name: string): void {
  if (!/^[a-z0-9][a-z0-9_-]{0,62}$/i.test(name))
    throw new TenantError(
      "a tenant's name must have 1 to 63 letters, digits, - or _, and start with a letter or digit",
    );
}

/** Parses the text of the node `name` below {@link TENANTS_PATH}. @throws TenantError */
export function parseTenant(name: string, text: string): Tenant {
  checkTenantName(name);
  const { version, path, members, limits, isRemoved } = fieldsOf("the definition", parseJson(text), [
    "version",
    "path",
    "members",
    "limits",
    "isRemoved",
  ]);
  if (version !== FORMAT_VERSION) throw new TenantError(`"version" must be ${FORMAT_VERSION}`);
  if (typeof isRemoved !== "boolean") throw new TenantError('"isRemoved" must be true or false');
  if (!Array.isArray(members) || members.length > MAX_TENANT_MEMBERS)
    throw new TenantError(`a tenant has a list of at most ${MAX_TENANT_MEMBERS} members`);
  if (isRemoved && members.length > 0) throw new TenantError("a removed tenant cannot have members");
  return { name, path: readPath(path), members: members.map(readMember), limits: readLimits(limits), isRemoved };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message quotes the text, which holds password hashes.
    throw new TenantError("the definition is not JSON");
  }
}

function fieldsOf<Key extends string>(what: string, value: unknown, keys: readonly Key[]): { [K in Key]?: unknown } {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new TenantError(`${what} must be an object`);
  if (Object.keys(value).some((key) => !keys.includes(key as Key)))
    throw new TenantError(`${what} has an unknown key; expected ${keys.join(", ")}`);
  return value;
}

const isText = (value: unknown): value is string =>
  typeof value === "string" && value.length > 0 && value.length <= MAX_TEXT_LENGTH;
const isPositiveInteger = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) > 0;

function readPath(path: unknown): string {
  if (!isText(path)) throw new TenantError(`a tenant's path must have 1 to ${MAX_TEXT_LENGTH} characters`);
  const problem = pathProblem(path);
  if (problem !== undefined) throw new TenantError(problem);
  if (path === "/" || `${path}/`.startsWith(`${PROC_PATH}/`))
    throw new TenantError(`a tenant's path cannot be /, or lie in ${PROC_PATH}`);
  return path;
}

function readMember(member: unknown): TenantMember {
  const { scheme, id, untilMs } = fieldsOf("a member", member, ["scheme", "id", "untilMs"]);
  if (!isText(scheme) || !isText(id) || ["auth", "super", "world"].includes(scheme))
    throw new TenantError(
      "a member must be an identity such as sasl:alice or x509:CN=web, but not world, auth or super",
    );
  if (untilMs === undefined) return { scheme, id };
  if (!isPositiveInteger(untilMs)) throw new TenantError('"untilMs" must be a positive integer');
  return { scheme, id, untilMs };
}

function readLimits(value: unknown): TenantLimits {
  const limits = fieldsOf('"limits"', value, ["znodes", "bytes", "rate"]);
  for (const [name, limit] of Object.entries(limits))
    if (!isPositiveInteger(limit)) throw new TenantError(`the limit "${name}" must be a positive integer`);
  return limits as TenantLimits;
}
