/** An HTTP client for the admin server, used by CLI commands. Failures are thrown as a `BackupError` with advice. */

import { redactUrl } from "@vivarium/core/base";
import type { Zxid } from "@vivarium/core/protocol";
import { BackupError } from "./backup-error.ts";
import type { OriginStatus } from "./origin.ts";

export class AdminServer {
  /** The URL without credentials, for use in messages. */
  readonly url: string;
  readonly #commands: string;
  readonly #headers: Record<string, string>;

  constructor(url: string, authorization: string | null) {
    this.url = redactUrl(url);
    const { origin, pathname } = new URL(url);
    this.#commands = `${origin}${pathname === "/" ? "/commands" : pathname.replace(/\/$/, "")}`;
    this.#headers = authorization === null ? {} : { authorization };
  }

  /** Lists the server's data files. Returns null for an Apache server, which has no `files` command. */
  async list(): Promise<{ lastZxid: Zxid; files: string[] } | null> {
    const body = await this.json<{ last_zxid: string; files: string[] }>("files");
    return body && { lastZxid: Number(body.last_zxid), files: body.files };
  }

  /** Makes a Vivarium server sync with its leader and returns its status. Older versions do not report `latest`. */
  async status(): Promise<OriginStatus | null> {
    const body = await this.json<{ last_zxid: string; latest_zxid?: string | null }>("files?sync=true");
    const latest = body?.latest_zxid ?? null;
    return body && { committed: Number(body.last_zxid), latest: latest === null ? null : Number(latest) };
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
    const response = (await (await this.request(command)).json().catch(() => null)) as { error?: unknown } | null;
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
  async request(command: string, tolerated: readonly number[] = command === "files" ? [404] : []): Promise<Response> {
    const response = await fetch(`${this.#commands}/${command}`, { headers: this.#headers }).catch((error: Error) => {
      const { message } = (error.cause ?? error) as Error;
      throw new BackupError(
        `${this.url} is unreachable: ${message}`,
        "Specify the admin server (admin.enableServer=true, admin.serverPort=8080), not the client port.",
      );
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
}

const AUTH_ADVICE =
  "Pass --auth-file with a file that holds USER:PASSWORD of the superuser, or of a user that the ACL of / names with all permissions. A new server has neither: see docs/operations/server.md#create-a-superuser.";
const ADVICE: Readonly<Record<number, string>> = {
  400: "See --help for the options.",
  401: AUTH_ADVICE,
  403: AUTH_ADVICE,
  421: "Use a name that the server knows: see docs/operations/server.md#host-names-and-browsers.",
  503: "Use a member that has a quorum. A backup over HTTP also needs admin.snapshot.enabled=true on that server.",
  429: "Try again later. For snapshots, admin.rateLimiterIntervalInMS sets the minimum interval.",
};
