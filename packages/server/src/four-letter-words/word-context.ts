import type { ClientConnection } from "../connections/client-connection.ts";
import type { ServerFacts } from "../service/server-facts.ts";

/** What four-letter words can see. */
export interface WordContext extends ServerFacts {
  /** The words that `4lw.commands.whitelist` lets through. */
  readonly allowed: ReadonlySet<string>;
  /** Who asks. Where connections are listed, they are those of the same port. */
  readonly asking: ClientConnection;
}
