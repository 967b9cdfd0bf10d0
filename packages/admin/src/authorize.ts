/**
 * The only place where admin commands are authorized. A command's requirements follow from its `access` declaration,
 * whichever alias, HTTP method or port it was called by:
 *
 * - `origin: "vivarium"`, `exposes: "data"`, or `changes: "service"` or `"data"`: the caller must be an administrator.
 *   That is only the superuser, unless `admin.trustRootAcl` is set, because any client can set the ACL of a new root.
 *   Only the superuser may run those that would show or replace the data of tenants.
 * - `exposes: "history"`: the caller must be an administrator, or able to read the same znodes as a client.
 * - `exposes: "sessions"` or `changes: "counters"`: the caller must authenticate if the server requires authentication,
 *   as it must for the commands above.
 * - `exposes: "sessions"`, while a session's password can be computed from its ID: the caller must be the superuser,
 *   unless a four-letter word shows the IDs to every client anyway.
 * - Any other command is public.
 */

import { type Id, Perms } from "@vivarium/core/protocol";
import { isWildcardAddress, type PeerCertificate } from "@vivarium/core/runtime";
import { requiredSchemes } from "@vivarium/server/internal/auth";
import type { ServerInService, ServerStatus } from "@vivarium/server/internal/service";
import { isSuperuser } from "@vivarium/server/internal/tree";
import { type Access, type Authorized, type CommandResponse, errorResponse } from "./commands/command.ts";

/**
 * The caller of a command. For a request through the gateway, this is the gateway's HTTP client, never the gateway
 * itself.
 */
export interface Caller {
  readonly address: string;
  /** The client certificate that TLS has verified. */
  readonly certificate: PeerCertificate | null;
  /** The contents of an equivalent auth packet. `auth` is missing for schemes that need no secret, such as `ip`. */
  readonly credentials: { readonly scheme: string; readonly auth?: string | undefined } | undefined;
  /** How the request arrived: on the admin port, or through the HTTP gateway in this server's process. */
  readonly via: "admin port" | "gateway";
  /** The request's `Host`, if it is not a known name of this server. Such a request may come from DNS rebinding. */
  readonly unknownHost?: string | undefined;
}

/**
 * Decides whether a caller may run a command. Returns the caller's identities if so, and otherwise the error response.
 * @param server null while the server is not serving requests; only commands that need no identity are then authorized
 */
export async function authorize(
  { name, access }: { readonly name: string; readonly access: Access },
  caller: Caller,
  status: Pick<ServerStatus, "server" | "config" | "sessionPasswords" | "clientPort" | "secureClientPort">,
): Promise<Authorized | CommandResponse> {
  const { server, config } = status;
  const isPrivileged = isForAdministrators(access);
  const hidesSessions = !isPrivileged && access.exposes === "sessions" && areSessionIdsSecret(status);
  const required = isPrivileged || config.enforceAuthCommands ? requiredSchemes(config) : null;
  if (!isPrivileged && !hidesSessions && (required === null || isPublic(access))) {
    // Apache ZooKeeper ignores the header here, so invalid credentials only leave the caller anonymous.
    const ids = access.filtersByAcl && server !== null ? await idsOf(server, caller) : undefined;
    return { ids: ids ?? [] };
  }
  if (server === null) return errorResponse(200, NOT_SERVING);

  const ids = await idsOf(server, caller);
  if (ids === undefined) return errorResponse(401, "Not authenticated");
  if (required !== null && !meetsRequirement(ids, required))
    return errorResponse(401, authenticationRequired(required));
  if (hidesSessions && !isSuperuser(ids))
    return errorResponse(caller.credentials === undefined ? 401 : 403, SESSION_IDS_MESSAGE);
  if (!isPrivileged) return { ids };

  const refusal = refuseNonAdministrator(server, access, caller, ids);
  if (refusal !== undefined) {
    if (access.exposes !== "history") return refusal;
    const problem = clientAccessProblem(status, caller);
    if (problem !== undefined) return errorResponse(403, `Not authorized: ${problem}`);
  }
  if (access.exposes === "history" && !config.adminHistoryEnabled)
    return errorResponse(503, "admin.history.enabled is false");
  const isAllowedBackup = access.isForBackups === true && config.adminAllowsSuperuserBackup && isSuperuser(ids);
  if (access.exposes === "data" && !config.adminSnapshotEnabled && !isAllowedBackup)
    return errorResponse(503, "admin.snapshot.enabled is false");
  if (access.changes === "data" && !config.adminRestoreEnabled)
    return errorResponse(503, "admin.restore.enabled is false");
  server.audit?.recordAdminCommand(name, ids, caller.address);
  return { ids };
}

export const NOT_SERVING = "This ZooKeeper instance is not currently serving requests";

/** Whether a command is restricted to administrators, at least for some callers, and is audited. */
export function isForAdministrators({ origin, exposes, changes }: Access): boolean {
  return origin === "vivarium" || exposes === "data" || changes === "service" || changes === "data";
}

/** Whether an ID is enough to take over a session, and the operator has enabled no four-letter word that lists IDs. */
function areSessionIdsSecret({ config, sessionPasswords }: Pick<ServerStatus, "config" | "sessionPasswords">): boolean {
  const areListed = ["cons", "dump", "wchc", "wchp"].some((word) => config.fourLetterWords.has(word));
  return sessionPasswords?.acceptsComputed !== false && !areListed;
}

const SESSION_IDS_MESSAGE =
  "Not authorized: this server accepts session passwords that are computed from the session ID, so only the superuser may list IDs; see docs/operations/security.md#move-to-secret-passwords";

/**
 * Whether a command is available without authentication. Health checks and monitoring have no credentials, so status
 * commands stay public even if the server requires authentication.
 */
function isPublic({ exposes, changes }: Access): boolean {
  return exposes !== "sessions" && changes === "nothing";
}

/**
 * Whether the caller has authenticated with one of the required schemes. The superuser always passes, because SASL is
 * not available over HTTP and the server has checked the superuser's password or certificate against the configuration.
 * The `ip` scheme is always satisfied, as on the client port.
 */
function meetsRequirement(ids: readonly Id[], required: ReadonlySet<string>): boolean {
  return required.has("ip") || isSuperuser(ids) || ids.some(({ scheme }) => required.has(scheme ?? ""));
}

function authenticationRequired(required: ReadonlySet<string>): string {
  const schemes = [...required].filter((scheme) => scheme !== "sasl");
  const others = schemes.length === 0 ? "HTTP cannot carry SASL" : `or use the scheme ${schemes.join(" or ")}`;
  return `This server requires authentication: send the credentials of the superuser (DigestAuthenticationProvider.superDigest; ${others})`;
}

/**
 * Explains why this caller might be unable to connect as a client; undefined if it could. Znodes with the open ACL are
 * often protected by the client port alone, and the admin port must not be a way around it.
 */
function clientAccessProblem(
  { config, clientPort, secureClientPort }: Pick<ServerStatus, "config" | "clientPort" | "secureClientPort">,
  { via, address, unknownHost }: Caller,
): string | undefined {
  if (unknownHost !== undefined) return unknownHostProblem(unknownHost);
  if (via === "gateway") return undefined;
  const isReachable = (host: string | undefined) =>
    !host || isWildcardAddress(host) || host === config.adminHost || address === "::1" || address.startsWith("127.");
  // A reconfig can close a port that the configuration has opened.
  if (config.clientPort !== undefined && clientPort >= 0 && isReachable(config.clientPortAddress)) return undefined;
  const isOpenTls =
    config.secureClientPort !== undefined && secureClientPort >= 0 && config.clientTls.clientAuth !== "need";
  if (isOpenTls && isReachable(config.secureClientPortAddress)) return undefined;
  return "clients need a certificate or another address of this server, so on the admin port this command needs the superuser";
}

const unknownHostProblem = (host: string): string =>
  `${host} is not a known name of this server; send the credentials of the superuser, or add the name to http.allowedHosts`;

function refuseNonAdministrator(
  server: ServerInService,
  { origin, exposes, changes, isForBackups }: Access,
  { via, credentials, unknownHost }: Caller,
  ids: readonly Id[],
): CommandResponse | undefined {
  if (via === "admin port" && credentials === undefined)
    return errorResponse(401, "Auth info is missing for the command");
  if (isSuperuser(ids)) return undefined;
  const { auth, tree, config } = server;
  if (!config.adminTrustsRootAcl) return errorResponse(403, SUPERUSER_NEEDED_MESSAGE);
  // These commands bypass roles, so only a caller that roles do not restrict may run them.
  if (tree.roles !== null && !auth.isExemptFromRoles(ids)) return errorResponse(403, "Not authorized");
  // The node /zookeeper/tenants outlasts the last tenant, as its data does in the logs, which a backup copies.
  const hasTenants = isForBackups ? !tree.tenants.isUnused : !tree.tenants.isEmpty;
  // The history keeps to the boundaries by itself.
  if (hasTenants && (exposes === "data" || exposes === "sessions" || changes === "data"))
    return errorResponse(403, TENANTS_MESSAGE);
  const acl = tree.acls.get(tree.nodes.aclId(tree.nodes.findPath("/")));
  const isAdministrator = (grants: (permission: number) => boolean) => ALL_PERMISSIONS.every(grants);
  if (!isAdministrator((permission) => auth.checkACL(acl, permission, ids)))
    return errorResponse(403, "Not authorized");

  /**
   * Whether the root's ACL explicitly grants all permissions to these identities. Unlike `checkACL`, this ignores
   * world:anyone, an empty ACL and skipACL.
   */
  const isNamedByAcl = (candidates: readonly Id[]) =>
    isAdministrator((permission) =>
      acl.some(
        ({ perms, id }) => (perms & permission) !== 0 && candidates.some((callerId) => matches(server, callerId, id)),
      ),
    );
  if (origin === "vivarium" && !isNamedByAcl(ids)) return errorResponse(403, WORLD_ACL_DENIED_MESSAGE);
  // In a DNS rebinding attack, the page connects from the browser's address but has no credentials, so ignore `ip`
  // identities.
  if (unknownHost !== undefined && !isNamedByAcl(ids.filter(({ scheme }) => scheme !== "ip")))
    return errorResponse(403, `Not authorized: ${unknownHostProblem(unknownHost)}`);
  return undefined;
}

const ALL_PERMISSIONS = [Perms.READ, Perms.WRITE, Perms.CREATE, Perms.DELETE, Perms.ADMIN];

const SUPERUSER_NEEDED_MESSAGE =
  "Not authorized: this command bypasses ACLs, so it needs the superuser (DigestAuthenticationProvider.superDigest); see docs/operations/server.md#create-a-superuser";

const TENANTS_MESSAGE = "Not authorized: this command shows or replaces the data of tenants, so it needs the superuser";

const WORLD_ACL_DENIED_MESSAGE =
  "Not authorized: world:anyone does not count for this command. It needs the superuser (DigestAuthenticationProvider.superDigest), or an identity that the ACL of / names with all permissions; see docs/operations/server.md#create-a-superuser";

function matches({ auth }: ServerInService, callerId: Id, entry: Id): boolean {
  if (callerId.scheme !== entry.scheme || callerId.id === null || entry.id === null) return false;
  return auth.provider(callerId.scheme ?? "")?.matches(callerId.id, entry.id) === true;
}

/**
 * Returns the identities of a caller. On the admin port, a caller has only the identities of its `Authorization`
 * header, as in Apache ZooKeeper. Through the gateway, it also has the identities of its address and certificate, as on
 * the client port.
 *
 * @returns undefined if the credentials are invalid
 */
async function idsOf(server: ServerInService, caller: Caller): Promise<readonly Id[] | undefined> {
  const { credentials, certificate } = caller;
  const ids = credentials === undefined ? [] : await authenticate(server, credentials, caller);
  if (ids === undefined || caller.via === "admin port") return ids;
  const schemes = certificate === null ? ["ip"] : ["ip", server.config.sslAuthProvider];
  const implicit = await Promise.all(schemes.map((scheme) => authenticate(server, { scheme }, caller)));
  return [...implicit.flatMap((schemeIds) => schemeIds ?? []), ...ids];
}

async function authenticate(
  server: ServerInService,
  { scheme, auth }: NonNullable<Caller["credentials"]>,
  { address, certificate }: Caller,
): Promise<readonly Id[] | undefined> {
  const context = { remoteAddress: address, certificate };
  const bytes = auth !== undefined || certificate !== null ? new TextEncoder().encode(auth) : null;
  const pending = server.auth.authenticateAsync(scheme, bytes, context)?.catch(() => undefined);
  const ids = pending === undefined ? server.auth.authenticate(scheme, bytes, context) : (await pending)?.ids;
  return ids === undefined || ids.length === 0 ? undefined : ids;
}
