import { parseNonNegativeInteger } from "@vivarium/core/protocol";
import { readSettings } from "../server/server-command.ts";

const DEFAULT_CLIENT_PORT = 2181;
const GATEWAY_SETTING = /^\s*(zookeeper\.)?gateway\./;

/**
 * The settings of `vivarium ensemble`: the defaults of `npm start`, overridden by those of the user. An ensemble with
 * other client ports may be running next to another one, so its HTTP ports default to free ones.
 */
export class EnsembleSettings {
  /** `name=value` settings for the gateway. */
  readonly ofGateway: readonly string[];
  /** The admin port of server 1, or 0 for free ports. Undefined if the user's value is invalid; the servers report it. */
  readonly #firstAdminPort: number | undefined;
  readonly #showsAdminUrls: boolean;

  /** @param overrides `name=value` settings from the command line */
  constructor(firstClientPort: number, overrides: readonly string[]) {
    const isDefault = firstClientPort === DEFAULT_CLIENT_PORT;
    this.ofGateway = [
      "admin.enableServer=true",
      "admin.serverAddress=127.0.0.1",
      `admin.serverPort=${isDefault ? 8080 : 0}`,
      "4lw.commands.whitelist=*",
      `gateway.port=${isDefault ? 9998 : 0}`,
      "gateway.console=write",
      ...overrides,
    ];
    const isPort = ({ name }: { name: string }) => name.endsWith("admin.serverPort");
    this.#firstAdminPort = parseNonNegativeInteger(readSettings(this.ofGateway).findLast(isPort)?.value);
    this.#showsAdminUrls = readSettings(overrides).every(
      (setting) => isPort(setting) || !setting.name.includes("admin."),
    );
  }

  /** Returns the `name=value` settings of a server. Each server has its own admin port, and none runs a gateway. */
  ofServer(id: number): string[] {
    const settings = this.ofGateway.filter((setting) => !GATEWAY_SETTING.test(setting));
    const port = this.#adminPortOf(id);
    return port === undefined ? settings : [...settings, `admin.serverPort=${port}`];
  }

  /** Returns the banner row with the URLs of the admin servers, if they are known before the servers start. */
  adminRows(ids: readonly number[]): string[][] {
    const urls = ids.flatMap((id) => this.#adminPortOf(id) ?? []).map((port) => `http://127.0.0.1:${port}/`);
    return this.#showsAdminUrls && urls.length > 0 ? [["admin", urls.join("  ")]] : [];
  }

  #adminPortOf(id: number): number | undefined {
    return this.#firstAdminPort ? this.#firstAdminPort + id - 1 : undefined;
  }
}
