import type { SessionEvent } from "@vivarium/client";

/** Error codes that mean that no server is listening at an address. */
const NOT_LISTENING: readonly string[] = ["ECONNREFUSED", "ENOTFOUND"];

const reasonOf = ({ code = "", message }: NodeJS.ErrnoException): string =>
  NOT_LISTENING.includes(code) ? code : message;

/** Records why the shell's first session could not be established. */
export class ConnectFailures {
  /** The latest reason for each "host:port". */
  readonly #reasons = new Map<string, string>();
  #hasConnected = false;

  /** Records an event. Returns true if every server has now been tried and none of them is listening. */
  record(event: SessionEvent): boolean {
    this.#hasConnected ||= event.type === "connected" || event.type === "readOnly";
    if (this.#hasConnected || event.type !== "connectFailed") return false;
    this.#reasons.set(event.server, reasonOf(event.error));
    // The client pauses only after it has tried every server.
    return event.retryInMs > 0 && [...this.#reasons.values()].every((reason) => NOT_LISTENING.includes(reason));
  }

  /** A sentence with each address and its error. Undefined if a session was established or no attempt has failed. */
  get summary(): string | undefined {
    if (this.#hasConnected || this.#reasons.size === 0) return undefined;
    const servers = [...this.#reasons].map(([server, reason]) => `${server} (${reason})`);
    return `Cannot connect to ${servers.sort().join(", ")}. Check the address, and that the server is running.`;
  }
}
