import type { ClientConnection } from "../connections/index.ts";
import type { ServerStatus } from "../service/index.ts";

/** The server state available to four-letter words. */
export interface FourLetterWordContext extends ServerStatus {
  /** The commands allowed by `4lw.commands.whitelist`. */
  readonly allowed: ReadonlySet<string>;
  /** The connection that sent the command. */
  readonly requester: ClientConnection;
}
