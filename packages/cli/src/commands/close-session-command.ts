import { AdminClient, BackupError } from "@vivarium/server/internal/backup";
import type { Invocation } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import { readAdminUrl } from "./admin-url.ts";
import { readAdminIdentity } from "./client-options.ts";
import { readSessionId } from "./files/transaction-filters.ts";

/** `vivarium close-session`: runs the admin command `close_session`. */
export async function closeSessionCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const url = readAdminUrl(line.operands[0] ?? "");
  const id = `0x${readSessionId(line.operands[1] ?? "").toString(16)}`;
  const server = new AdminClient(url, await readAdminIdentity(line, [url]));
  try {
    const response = await server.request(`close_session?id=${id}`, [404], "POST");
    const { error } = ((await response.json().catch(() => null)) ?? {}) as { error?: unknown };
    if (typeof error === "string" && error.startsWith("session "))
      throw new BackupError(`Session ${id} does not exist`, "It may have expired already. Nothing was changed.");
    if (error !== null) {
      const reason = typeof error === "string" ? ` (${error})` : "";
      throw new BackupError(
        `${server.url} did not close the session${reason}`,
        "Pass the admin server URL of a Vivarium member that has a quorum.",
      );
    }
    terminal.print(`Closed session ${id}, and deleted its ephemeral nodes.\n`);
    return ExitCode.ok;
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    terminal.printError(`vivarium close-session: ${error.message}\n`);
    return ExitCode.unexpected;
  }
}
