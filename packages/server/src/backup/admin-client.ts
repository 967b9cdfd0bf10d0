import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { Readable } from "node:stream";
import { redactUrl } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";
import { BackupError } from "./backup-error.ts";
import type { OriginStatus } from "./origin.ts";

export interface AdminClientOptions {
  /** PEM contents for an https URL. Without `ca`, the CA certificates of Node.js are trusted. */
  readonly tls?: { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer };
  /** Returns the `Authorization` header. It is called for each request, because a token can expire during a backup. */
  readonly authorization?: () => Promise<string | undefined>;
  /** A request fails if the server sends nothing for this long. */
  readonly timeoutMs?: number;
}

const DEFAULT_TIMEOUT_MS = 300_000;

/** An HTTP client for the admin server, used by CLI commands. Failures are thrown as a `BackupError` with advice. */
export class AdminClient {
  /** The URL without credentials, for use in messages. */
  readonly url: string;
  readonly #commands: string;
  readonly #options: AdminClientOptions;

  constructor(url: string, options: AdminClientOptions = {}) {
    this.#options = options;
    this.url = redactUrl(url);
    const { origin, pathname } = new URL(url);
    this.#commands = `${origin}${pathname === "/" ? "/commands" : pathname.replace(/\/$/, "")}`;
  }

  /** Lists the server's data files. Returns null for an Apache server, which has no `files` command. */
  async list(): Promise<{ lastZxid: Zxid; files: string[] } | null> {
    const body = await this.json<{ last_zxid: string; files: string[] }>("files");
    return body && { lastZxid: Number(body.last_zxid), files: body.files };
  }

  /** Makes a Vivarium server sync with its leader and returns its status. */
  async status(): Promise<(OriginStatus & { readonly isLeader: boolean }) | null> {
    const body = await this.json<{ last_zxid: string; latest_zxid: string | null; server_state: string }>(
      "files?sync=true",
    );
    if (body === null) return null;
    const { last_zxid: committed, latest_zxid: latest, server_state: state } = body;
    return {
      committed: Number(committed),
      latest: latest === null ? null : Number(latest),
      isLeader: state === "leader",
    };
  }

  /**
   * Sets the server's metric `last_backup_time`. Does nothing on a server that does not have the command.
   * @throws BackupError
   */
  async recordBackup(wallMs: number): Promise<void> {
    await this.#result(await this.request(`record_backup?time=${Math.floor(wallMs)}`, [404], "POST"));
  }

  /**
   * Fetches a small metadata file, such as `vivarium.watermark`. Returns null if the server does not have it or does
   * not serve it.
   */
  async smallFile(name: string): Promise<Uint8Array | null> {
    const response = await this.request(`files?name=${name}`, [400, 404]);
    const bytes = new Uint8Array(await response.arrayBuffer().catch(this.throwInterrupted));
    return response.ok ? bytes : null;
  }

  /** Runs a command and returns its JSON response, or null if the command is unknown. @throws BackupError */
  async json<Body>(command: string): Promise<Body | null> {
    return this.#result(await this.request(command));
  }

  async #result<Body>(httpResponse: Response): Promise<Body | null> {
    const response = (await httpResponse.json().catch(() => null)) as { error?: unknown } | null;
    const error = response?.error;
    if (error === null) return response as Body;
    if (typeof error !== "string" || error.startsWith("Unknown command")) return null;
    throw new BackupError(`${this.url} returned an error: ${error}`, "Try another server, or try again later.");
  }

  /** Throws the error for a response body that ended prematurely. */
  readonly throwInterrupted = (error: Error): never => {
    throw new BackupError(`The response from ${this.url} was interrupted: ${error.message}`, "Try again.");
  };

  /**
   * @param tolerated error statuses that are returned instead of thrown
   * @throws BackupError if the server is unreachable or refuses
   */
  async request(
    command: string,
    tolerated: readonly number[] = command === "files" ? [404] : [],
    method = "GET",
  ): Promise<Response> {
    const response = await this.#send(command, method).catch(({ message, code = "" }: NodeJS.ErrnoException) => {
      throw new BackupError(`${this.url} is unreachable: ${message.trim() || code}`, adviceFor(code, this.url));
    });
    if (response.ok || tolerated.includes(response.status)) return response;
    // An admin command puts the reason for a refusal in `error`. The HTTP listener puts it in `detail`.
    const body = (await response.json().catch(() => null)) as { error?: string | null; detail?: string } | null;
    const error = body?.error ?? body?.detail ?? null;
    const advice = ADVICE[response.status] ?? "Check the server's log for details.";
    throw new BackupError(
      `${this.url} refused the request (${response.status}${error === null ? "" : `: ${error}`})`,
      advice,
    );
  }

  /** Sends a request. `fetch` cannot be used, because it accepts neither a private CA nor a client certificate. */
  async #send(command: string, method: string): Promise<Response> {
    const { tls, timeoutMs = DEFAULT_TIMEOUT_MS } = this.#options;
    const authorization = await this.#options.authorization?.();
    const send = this.#commands.startsWith("https:") ? httpsRequest : httpRequest;
    const request = send(`${this.#commands}/${command}`, {
      ...tls,
      method,
      headers: authorization === undefined ? {} : { authorization },
      timeout: timeoutMs,
    });
    let message: IncomingMessage | undefined;
    request.on("timeout", () => (message ?? request).destroy(new Error(`no response within ${timeoutMs} ms`)));
    try {
      message = await new Promise<IncomingMessage>((resolve, reject) => {
        request.on("response", resolve).on("error", reject).end();
      });
    } catch (error) {
      // The server closed an idle connection just as it was reused. The connection is gone, so this does not repeat.
      if (request.reusedSocket && (error as NodeJS.ErrnoException).code === "ECONNRESET")
        return this.#send(command, method);
      throw error;
    }
    const headers = Object.entries(message.headers).map(([name, value]): [string, string] => [name, String(value)]);
    return new Response(Readable.toWeb(message) as ReadableStream, { status: message.statusCode ?? 500, headers });
  }
}

function adviceFor(code: string, url: string): string {
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return "Use a host name that the server's certificate lists.";
  if (/ALERT/.test(code)) return "Pass a client certificate that the server trusts with --cert and --key.";
  if (/CERT|UNABLE_TO_VERIFY/.test(code))
    return "Check that the server's certificate is valid, and pass the certificate of its CA with --ca.";
  const scheme = url.startsWith("https:")
    ? "An https URL needs admin.forceHttps=true or admin.portUnification=true."
    : "With admin.forceHttps=true, use an https URL.";
  return `Specify the admin server (admin.enableServer=true, admin.serverPort=8080), not the client port. ${scheme}`;
}

const AUTH_ADVICE =
  "Pass --auth-file with a file that holds USER:PASSWORD of the superuser, or its --token-file, or its --cert and --key. A new server has no superuser: see docs/operations/server.md#create-a-superuser.";
const ADVICE: Readonly<Record<number, string>> = {
  400: "See --help for the options.",
  401: AUTH_ADVICE,
  403: AUTH_ADVICE,
  421: "Use a name that the server knows: see docs/operations/server.md#host-names-and-browsers.",
  503: "Use a member that has a quorum. If that server has admin.snapshot.enabled=false, a backup over HTTP needs admin.allowSuperuserBackup=true there, and the superuser.",
  429: "Try again later. For snapshots, admin.rateLimiterIntervalInMS sets the minimum interval.",
};
