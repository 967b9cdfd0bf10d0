/**
 * The TLS context of one kind of port, which follows its files: when they change it is made anew, and new connections see
 * the new certificates. What cannot be read changes nothing but the log.
 */

import { stat } from "node:fs/promises";
import { errorMessage } from "@vivarium/core/base";
import type { Clock, Logger, Timer } from "@vivarium/core/runtime";
import { Revocations } from "./revocations.ts";
import { filesOf, loadContext, type TlsContext, type TlsFiles } from "./tls-context.ts";

/** Looking is cheap, and works where files are exchanged by links, as Kubernetes does; notifications do not. */
const LOOK_MS = 2000;

export interface CurrentContextOptions {
  readonly files: TlsFiles;
  readonly reload: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class CurrentContext {
  #current: TlsContext;
  /** Null: nobody is asked whether certificates were revoked. */
  readonly revocations: Revocations | null;
  readonly #options: CurrentContextOptions;
  #seen: string;
  #timer: Timer | null = null;
  #isClosed = false;

  private constructor(options: CurrentContextOptions, current: TlsContext, seen: string) {
    this.#options = options;
    this.#current = current;
    this.#seen = seen;
    const { settings } = options.files;
    const trusted = () => this.#current.trusted;
    const asked = { responderUrl: settings.ocspResponderUrl, clock: options.clock, trusted };
    this.revocations = settings.ocsp ? new Revocations(asked) : null;
    if (options.reload) this.#lookLater();
  }

  /** @throws ConfigError */
  static async open(options: CurrentContextOptions): Promise<CurrentContext> {
    const seen = await signature(options.files);
    const opened = new CurrentContext(options, await loadContext(options.files), seen);
    opened.#tell("TLS certificate");
    return opened;
  }

  get context(): TlsContext["context"] {
    return this.#current.context;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #lookLater(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.setTimer(LOOK_MS, () => void this.#look(), { background: true });
  }

  async #look(): Promise<void> {
    const { files, logger } = this.#options;
    const seen = await signature(files);
    if (seen !== this.#seen) {
      this.#seen = seen;
      try {
        this.#current = await loadContext(files);
        this.#tell("TLS certificates were read again; connections that stand keep theirs");
      } catch (error) {
        const problem = errorMessage(error);
        logger.warn("TLS files have changed and cannot be used; the old ones stay in force", { problem });
      }
    }
    this.#lookLater();
  }

  #tell(message: string): void {
    const { files, logger } = this.#options;
    const { subject, validTo } = this.#current.certificate;
    logger.info(message, { settings: files.prefix, subject: subject.replaceAll("\n", ", "), validTo });
    if (Date.parse(validTo) < this.#options.clock.wallMs()) {
      logger.warn("this server's TLS certificate has expired, and others will refuse it: renew it", { validTo });
    }
  }
}

/** Changes whenever one of the files does. */
async function signature(files: TlsFiles): Promise<string> {
  const marks = filesOf(files).map(async (path) => {
    const info = await stat(path).catch(() => null);
    return info === null ? "missing" : `${info.ino} ${info.mtimeMs} ${info.size}`;
  });
  return (await Promise.all(marks)).join();
}
