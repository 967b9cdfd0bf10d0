/**
 * The file by which an oracle says whether this server may go on without the other of two voters (`oraclePath`): it does while
 * the first character is 1. It is read again and again, and what cannot be read in time says no: the disk may be a remote one,
 * and gone with the other server. @see QuorumOracleMaj.askOracle
 */
import { isFault } from "@vivarium/core/base";
import type { Clock, Disk, Logger, Timer } from "@vivarium/core/runtime";
import { readSmallFile } from "../storage/index.ts";
import type { Membership, Oracle } from "../zab/index.ts";

const PAUSE_MS = 100;
const PATIENCE_MS = 500;

export interface OracleFileOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly path: string;
  readonly oracle: Oracle;
  /** It says something else than before. */
  readonly changed: () => void;
}

export class OracleFile {
  readonly #options: OracleFileOptions;
  #timer: Timer | null = null;
  #isOver = false;

  private constructor(options: OracleFileOptions) {
    this.#options = options;
  }

  /** Null where no oracle is configured. */
  static of(
    options: Omit<OracleFileOptions, "oracle" | "path"> & { path: string | undefined; membership: Membership },
  ): OracleFile | null {
    const { path, membership } = options;
    return path === undefined || membership.oracle === null
      ? null
      : new OracleFile({ ...options, path, oracle: membership.oracle });
  }

  start(): void {
    if (!this.#isOver) this.#read();
  }

  stop(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }

  #read(): void {
    const { disk, path } = this.#options;
    this.#after(PATIENCE_MS, () => this.#heard(false));
    readSmallFile(disk, path).then(
      (text) => this.#answered(text?.startsWith("1") ?? false),
      (error: Error) => {
        if (isFault(error)) throw error;
        this.#answered(false);
      },
    );
  }

  #answered(permits: boolean): void {
    if (this.#isOver) return;
    this.#heard(permits);
    this.#after(PAUSE_MS, () => this.#read());
  }

  #after(ms: number, act: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(ms, act, { background: true });
  }

  #heard(permits: boolean): void {
    const { oracle, logger, changed } = this.#options;
    if (oracle.permits === permits) return;
    oracle.permits = permits;
    logger.info("the oracle has spoken", { mayGoOnAlone: permits });
    changed();
  }
}
