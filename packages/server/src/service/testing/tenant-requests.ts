import { createHash } from "node:crypto";
import { formatTenant, TENANTS_PATH, type Tenant, type TenantMember } from "@vivarium/core/protocol";
import { auth, create, type RawClient, type Request, remove, setData } from "@vivarium/test-support";

/** The digest identity that {@link logIn} gives. */
export function member(user: string, password = "secret"): TenantMember {
  return { scheme: "digest", id: `${user}:${createHash("sha1").update(`${user}:${password}`).digest("base64")}` };
}

export const SUPERUSER = { "DigestAuthenticationProvider.superDigest": member("root").id };

export async function logIn(connecting: Promise<RawClient>, user: string, password = "secret"): Promise<RawClient> {
  const client = await connecting;
  await client.call(auth("digest", `${user}:${password}`));
  return client;
}

/** By default, the tenant "web" has the subtree /web and the member "web". */
function definition(name: string, fields: Partial<Tenant> = {}): string {
  return formatTenant({ name, path: `/${name}`, members: [member(name)], limits: {}, isRemoved: false, ...fields });
}

export const addTenant = (name: string, fields?: Partial<Tenant>): Request =>
  create(`${TENANTS_PATH}/${name}`, { data: definition(name, fields) });
export const setTenant = (name: string, fields: Partial<Tenant>): Request =>
  setData(`${TENANTS_PATH}/${name}`, definition(name, fields));
export const removeTenant = (name: string): Request => setTenant(name, { members: [], isRemoved: true });
export const deleteTenant = (name: string): Request => remove(`${TENANTS_PATH}/${name}`);

/** Sends the requests one after the other, and returns the names of their error codes. */
export async function outcomes(client: RawClient, ...requests: Request[]): Promise<string> {
  const results: string[] = [];
  for (const request of requests) results.push(await client.outcome(request));
  return results.join(" ");
}
