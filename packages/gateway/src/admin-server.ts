import { parseConnectString } from "@vivarium/client/internal";
import { redactUrl } from "@vivarium/core/base";
import { formatHostAndPort } from "@vivarium/core/protocol";
import type { CallerOrigin, PeerCertificate } from "@vivarium/core/runtime";
import { type Identity, identityOf } from "./accounts.ts";
import { Problem } from "./problem.ts";

export interface AdminRequest {
  readonly method: "GET" | "POST";
  readonly command: string;
  readonly query: Readonly<Record<string, string>>;
  /** The `Authorization` header of the gateway's caller. */
  readonly authorization: string | undefined;
  readonly caller: CallerOrigin;
  /** Limits for a command over HTTP whose response clients can grow. */
  readonly limits?: { readonly timeoutMs: number; readonly maxResponseBytes: number };
}

/** Runs an admin command of the server in this process. Matches the server's `CommandRunner.run`. */
export type RunAdminCommand = (request: {
  readonly name: string;
  readonly method: "GET" | "POST";
  readonly query: URLSearchParams;
  readonly caller: {
    readonly via: "gateway";
    readonly address: string;
    readonly certificate: PeerCertificate | null;
    readonly credentials: Identity | undefined;
  };
}) => Promise<AdminResponse>;

interface AdminResponse {
  /** The HTTP status. Default 200. */
  readonly status?: number;
  readonly data?: Readonly<Record<string, unknown>>;
}

/** Where the gateway's client connections send the callers' credentials. */
export interface ClientConnections {
  readonly connectString: string;
  readonly isTls: boolean;
}

/** The timeout of an admin command over HTTP. It is long because the `history` command reads all transaction logs. */
const TIMEOUT_MS = 60_000;

/**
 * Runs admin commands for the gateway's callers. The server authorizes each command by the caller's identity, never by
 * the gateway's own address or certificate.
 */
export class AdminServer {
  readonly #commands: string | RunAdminCommand | undefined;

  /** @param commands a URL such as "http://127.0.0.1:8080/commands", or a function; undefined if there is no admin server */
  constructor(commands: string | RunAdminCommand | undefined) {
    this.#commands = commands;
  }

  /**
   * Returns the admin server of the server with the address `client`, which has the configured scheme and port. Returns
   * undefined unless the configured URL names one of `allClients` and each has its own host. Otherwise the port may be
   * another server's.
   *
   * `client` comes from /zookeeper/config, so only a host that the operator has named may get credentials. They are not
   * sent in the clear if the client connections encrypt them.
   */
  of(
    client: string,
    allClients: readonly string[],
    { connectString, isTls }: ClientConnections,
  ): { readonly admin: AdminServer; readonly mayGetCredentials: boolean } | undefined {
    if (typeof this.#commands !== "string") return undefined;
    const url = new URL(this.#commands);
    const hostOf = (address: string) => URL.parse(`http://${address}`)?.hostname;
    const hosts = new Set(allClients.map(hostOf));
    const host = hostOf(client);
    if (host === undefined || !hosts.has(url.hostname) || hosts.size < allClients.length) return undefined;
    const seeds = parseConnectString(connectString).hosts.map((seed) => hostOf(formatHostAndPort(seed)));
    const mayGetCredentials = [url.hostname, ...seeds].includes(host) && (!isTls || url.protocol === "https:");
    url.hostname = host;
    return { admin: new AdminServer(url.href), mayGetCredentials };
  }

  /**
   * Runs a command and returns its JSON response.
   * @throws Problem
   */
  async run(request: AdminRequest): Promise<Record<string, unknown>> {
    const commands = this.#commands;
    if (commands === undefined) {
      const detail =
        "This operation needs an admin server, and the gateway has none configured. See --admin in docs/guide/rest-api.md.";
      throw new Problem(501, detail, { members: { code: "NOADMIN" } });
    }
    const pending = typeof commands === "string" ? runOverHttp(commands, request) : runInProcess(commands, request);
    const { status = 200, data = {} } = await pending;
    if (status === 200 && (data["error"] ?? null) === null) return data;
    const error = data["error"] ?? data["detail"] ?? `status ${status}`;
    if (status === 401 || status === 403) throw new Problem(403, `${error}.`, { members: { code: "NOAUTH" } });
    throw new Problem([400, 404, 429, 503].includes(status) ? status : 502, `The admin command failed: ${error}.`);
  }
}

function runInProcess(run: RunAdminCommand, request: AdminRequest): Promise<AdminResponse> {
  const { command, method, query, authorization, caller } = request;
  return run({
    name: command,
    method,
    query: new URLSearchParams(query),
    caller: {
      via: "gateway",
      address: caller.address,
      certificate: caller.security?.certificate ?? null,
      credentials: identityOf(authorization),
    },
  });
}

/**
 * Runs a command on a remote admin server, forwarding the caller's credentials. The admin server ignores the
 * gateway's address and certificate, so a caller without credentials is anonymous there, and can change nothing.
 */
async function runOverHttp(
  url: string,
  { command, method, query, authorization, limits }: AdminRequest,
): Promise<AdminResponse> {
  const identity = identityOf(authorization);
  if (identity === undefined ? method === "POST" : !/^[!-~]+$/.test(identity.auth)) {
    const detail = "This operation needs credentials: a token, or a user name and password in ASCII without spaces.";
    throw new Problem(401, detail, { members: { code: "NOAUTH" } });
  }
  const response = await fetch(`${url}/${command}?${new URLSearchParams(query)}`, {
    method,
    headers: identity === undefined ? {} : { authorization: `${identity.scheme} ${identity.auth}` },
    signal: AbortSignal.timeout(limits?.timeoutMs ?? TIMEOUT_MS),
  }).catch((error: Error) => {
    throw new Problem(
      502,
      `The admin server ${redactUrl(url)} is unreachable: ${error.message.replaceAll(url, redactUrl(url))}.`,
    );
  });
  const data = await readJson(response, limits?.maxResponseBytes).catch(() => ({
    error: `status ${response.status}, and the body is not JSON`,
  }));
  return { status: response.status, data: data as Record<string, unknown> };
}

async function readJson({ body }: Response, maxBytes = Number.POSITIVE_INFINITY): Promise<unknown> {
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const chunk of body ?? []) {
    sizeBytes += chunk.length;
    if (sizeBytes > maxBytes) return { error: `the response exceeds the limit of ${maxBytes} bytes` };
    chunks.push(chunk);
  }
  return JSON.parse(Buffer.concat(chunks).toString(), keepLargeIntegers);
}

/** Session IDs have 64 bits, so they are kept as text. */
function keepLargeIntegers(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  return Number.isInteger(value) && !Number.isSafeInteger(value) ? context?.source : value;
}
