import type { ClientConnection } from "../connections/client-connection.ts";
import type { ServerFacts } from "../service/server-facts.ts";

/** The server state available to four-letter words. */
export interface WordContext extends ServerFacts {
  /** The commands allowed by `4lw.commands.whitelist`. */
  readonly allowed: ReadonlySet<string>;
  /** The connection that sent the command. */
  readonly asking: ClientConnection;
}
