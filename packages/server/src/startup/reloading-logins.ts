import { readFile, stat } from "node:fs/promises";
import { errorMessage } from "@vivarium/core/base";
import { type Clock, FilePoller, type Logger } from "@vivarium/core/runtime";
import type { JaasFile, Logins, SaslLogin, ServerConfig } from "../config/index.ts";
import { decodeConfig } from "./load-config.ts";

/**
 * The passwords of the JAAS file, which are reloaded under the same settings as the certificates of the same ports. New
 * logins use the new passwords, and existing connections stay open. An invalid file changes nothing.
 */
export class ReloadingLogins {
  /** The server's configuration, with logins whose `users` and `own` always return the current passwords. */
  readonly config: ServerConfig;
  readonly #jaas: JaasFile;
  #current: Logins;
  /** The text that is in use. Undefined after a failure, so that the recovery is logged. */
  #text: string | undefined;

  /** Returns undefined if the configuration has no passwords to reload. */
  static of(config: ServerConfig): ReloadingLogins | undefined {
    const reloadsClients = config.clientCertReload && config.clientLogin !== undefined;
    const reloadsQuorum = config.sslQuorumReloadCertFiles && config.quorumLogin !== undefined;
    return config.jaas && (reloadsClients || reloadsQuorum) ? new ReloadingLogins(config, config.jaas) : undefined;
  }

  private constructor(config: ServerConfig, jaas: JaasFile) {
    const { clientLogin, quorumLogin } = config;
    this.#jaas = jaas;
    this.#text = jaas.text;
    this.#current = { clientLogin, quorumLogin };
    const quorumView = (side: "accepts" | "dials", initial: SaslLogin) =>
      viewOf(() => this.#current.quorumLogin?.[side] ?? initial);
    this.config = {
      ...config,
      ...(clientLogin &&
        config.clientCertReload && { clientLogin: viewOf(() => this.#current.clientLogin ?? clientLogin) }),
      ...(quorumLogin &&
        config.sslQuorumReloadCertFiles && {
          quorumLogin: {
            accepts: quorumView("accepts", quorumLogin.accepts),
            dials: quorumView("dials", quorumLogin.dials),
          },
        }),
    };
  }

  /** Reloads the file whenever it changes, until the result is closed. */
  watch(clock: Clock, logger: Logger): FilePoller {
    return new FilePoller({ paths: [this.#jaas.file], clock, onChange: () => this.#reload(logger) });
  }

  async #reload(logger: Logger): Promise<void> {
    const { file } = this.#jaas;
    try {
      // Opening a named pipe would block a thread of the pool.
      if (!(await stat(file)).isFile()) throw new Error("it is not a regular file");
      const text = decodeConfig(await readFile(file));
      if (text === this.#text) return;
      this.#current = this.#jaas.resolve(text);
      this.#text = text;
      const { clientLogin, quorumLogin, clientCertReload, sslQuorumReloadCertFiles } = this.config;
      const sections = [
        clientLogin && clientCertReload && this.config.saslServerSection,
        ...(quorumLogin && sslQuorumReloadCertFiles
          ? [this.config.quorumServerSection, this.config.quorumLearnerSection]
          : []),
      ];
      const fields = { file, sections: sections.filter(Boolean).join(",") };
      logger.info("JAAS passwords were reloaded; existing connections stay logged in", fields);
    } catch (error) {
      this.#text = undefined;
      const problem = errorMessage(error);
      logger.warn("the JAAS file changed but cannot be used; keeping the previous passwords", { file, problem });
    }
  }
}

function viewOf(current: () => SaslLogin): SaslLogin {
  return {
    get users() {
      return current().users;
    },
    get own() {
      return current().own;
    },
    kerberos: current().kerberos,
  };
}
