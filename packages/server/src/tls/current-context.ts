import { stat } from "node:fs/promises";
import { errorMessage } from "@vivarium/core/base";
import type { Clock, Logger, Timer } from "@vivarium/core/runtime";
import { Revocations } from "./revocations.ts";
import { filesOf, loadContext, type TlsContext, type TlsFiles } from "./tls-context.ts";

/** The files are polled, because change notifications miss the symlink swaps with which Kubernetes updates secrets. */
const LOOK_MS = 2000;

export interface CurrentContextOptions {
  readonly files: TlsFiles;
  readonly reload: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The TLS context of the client ports or the quorum ports. With `reload`, it is rebuilt when its files change, and new
 * connections use the new certificates. If the new files are invalid, a warning is logged and the previous context
 * stays active.
 */
export class CurrentContext {
  #current: TlsContext;
  /** Null if OCSP is disabled. */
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

  get tls(): TlsContext {
    return this.#current;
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
        this.#tell("TLS certificates were reloaded; existing connections keep the previous ones");
      } catch (error) {
        const problem = errorMessage(error);
        logger.warn("TLS files changed but cannot be used; keeping the previous ones", { problem });
      }
    }
    this.#lookLater();
  }

  #tell(message: string): void {
    const { files, logger } = this.#options;
    const { subject, validTo } = this.#current.certificate;
    logger.info(message, { settings: files.prefix, subject: subject.replaceAll("\n", ", "), validTo });
    if (Date.parse(validTo) < this.#options.clock.wallMs()) {
      logger.warn("this server's TLS certificate has expired, and peers will reject it: renew it", { validTo });
    }
  }
}

/** Returns a string that changes whenever one of the files does. */
async function signature(files: TlsFiles): Promise<string> {
  const marks = filesOf(files).map(async (path) => {
    const info = await stat(path).catch(() => null);
    return info === null ? "missing" : `${info.ino} ${info.mtimeMs} ${info.size}`;
  });
  return (await Promise.all(marks)).join();
}
