import { isProgrammingError } from "@vivarium/core/base";
import type { Clock, Disk, Logger, Timer } from "@vivarium/core/runtime";
import { readSmallFile } from "../../storage/index.ts";
import type { Oracle } from "../../zab/index.ts";

const POLL_INTERVAL_MS = 100;
const READ_TIMEOUT_MS = 500;

export interface OracleFileOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly path: string;
  readonly oracle: Oracle;
  /** Called when the oracle's decision changes. */
  readonly changed: () => void;
}

/**
 * Polls the oracle file (`oraclePath`) of an ensemble with two voters. This server may continue without the other voter
 * while the file starts with "1". A read that fails or times out counts as "0", because the file may be on a remote
 * disk that failed together with the other server.
 *
 * @see Apache's QuorumOracleMaj.askOracle
 */
export class OracleFile {
  readonly #options: OracleFileOptions;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: OracleFileOptions) {
    this.#options = options;
  }

  start(): void {
    if (!this.#isStopped) this.#read();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #read(): void {
    const { disk, path } = this.#options;
    this.#schedule(READ_TIMEOUT_MS, () => this.#update(false));
    readSmallFile(disk, path).then(
      (text) => this.#onRead(text?.startsWith("1") ?? false),
      (error: Error) => {
        if (isProgrammingError(error)) throw error;
        this.#onRead(false);
      },
    );
  }

  #onRead(permits: boolean): void {
    if (this.#isStopped) return;
    this.#update(permits);
    this.#schedule(POLL_INTERVAL_MS, () => this.#read());
  }

  #schedule(ms: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(ms, callback, { background: true });
  }

  #update(permits: boolean): void {
    const { oracle, logger, changed } = this.#options;
    if (oracle.permits === permits) return;
    oracle.permits = permits;
    logger.info("the oracle's decision has changed", { mayContinueAlone: permits });
    changed();
  }
}
