import { join } from "node:path";
import { invariant } from "@vivarium/core/base";
import { MAX_EPOCH, type Zxid, zxidEpoch } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { readSmallFile, removeFile, writeFileAtomically } from "./atomic-file.ts";
import { Damage, DamagedDataError } from "./damaged-data-error.ts";

/** Exists while both epoch files are created. After a crash, it shows that the missing one has not been lost. */
export const CREATING_EPOCHS_FILE = "creatingEpochs";

export interface Epochs {
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
}

/** A redundant copy of the epochs, which reveals damage to the epoch files. Those files have no checksum. */
export interface EpochRecord {
  /** The epochs that the files are known to have reached. */
  readonly epochs: Epochs;
  /** Records that an epoch is about to be stored. Awaited before the epoch file is replaced. */
  epochIntended(name: keyof Epochs, epoch: number): Promise<void>;
  epochStored(name: keyof Epochs, epoch: number): void;
}

/**
 * The two epochs that an ensemble member persists, each as a decimal number in a file in the snapshot directory.
 * acceptedEpoch is the highest epoch that the member has agreed to join, and currentEpoch is the epoch of its history.
 * A new value is durable before it becomes visible in memory.
 *
 * @see Apache's QuorumPeer
 */
export class EpochFiles {
  readonly #record: EpochRecord | undefined;
  readonly #disk: Disk;
  readonly #directory: string;
  #currentEpoch = 0;
  #acceptedEpoch = 0;
  /** Resolves when all requested writes have finished or failed. Writes run one at a time, in request order. */
  #written: Promise<unknown> = Promise.resolve();
  #isReadOnly = false;

  /**
   * Performs the checks of {@link load} without writing anything.
   * @param recorded the epochs in the watermark file, if there is one
   * @throws DamagedDataError
   */
  static check(disk: Disk, directory: string, lastZxid: Zxid, recorded: Epochs | null): Promise<void> {
    const files = new EpochFiles(disk, directory);
    files.#isReadOnly = true;
    return files.load(lastZxid, recorded);
  }

  /** @param directory the version-2 directory of dataDir */
  constructor(disk: Disk, directory: string, record?: EpochRecord) {
    this.#record = record;
    this.#disk = disk;
    this.#directory = directory;
  }

  get currentEpoch(): number {
    return this.#currentEpoch;
  }

  get acceptedEpoch(): number {
    return this.#acceptedEpoch;
  }

  /**
   * Reads and validates both files. A missing file is created from `lastZxid` and the {@link EpochRecord}.
   * @throws DamagedDataError
   */
  async load(lastZxid: Zxid, recorded = this.#record?.epochs ?? null): Promise<void> {
    const lastEpoch = zxidEpoch(Math.max(lastZxid, 0));
    const { currentEpoch = 0, acceptedEpoch = 0 } = recorded ?? {};
    this.#currentEpoch =
      (await this.#read("currentEpoch")) ?? (await this.#createCurrent(Math.max(lastEpoch, currentEpoch)));
    this.#acceptedEpoch =
      (await this.#read("acceptedEpoch")) ?? (await this.#createAccepted(Math.max(lastEpoch, acceptedEpoch)));
    if (!this.#isReadOnly) await removeFile(this.#disk, join(this.#directory, CREATING_EPOCHS_FILE));
    if (this.#currentEpoch < currentEpoch) {
      throw this.#error("currentEpoch", `it says ${this.#currentEpoch}, but it had reached ${currentEpoch}`);
    }
    if (lastEpoch > this.#currentEpoch) await this.#catchUp(lastEpoch);
    if (this.#acceptedEpoch < this.#currentEpoch) {
      throw this.#error(
        "acceptedEpoch",
        `it says ${this.#acceptedEpoch}, less than currentEpoch ${this.#currentEpoch}`,
      );
    }
  }

  /**
   * Handles a log whose epoch is later than currentEpoch, which has two valid causes. Apache may have stopped between
   * writing currentEpoch.tmp and renaming it. Or a sync with the leader was interrupted after its transactions were
   * durable but before the epoch was. In that case the epoch was accepted, and the member must keep voting with the old
   * currentEpoch.
   */
  async #catchUp(lastEpoch: number): Promise<void> {
    const unfinished = await readSmallFile(this.#disk, join(this.#directory, "currentEpoch.tmp"));
    if (unfinished?.trimEnd() === String(lastEpoch)) return this.setCurrentEpoch(lastEpoch);
    if (lastEpoch <= this.#acceptedEpoch) return;
    const problem = `it says ${this.#currentEpoch}, but the log is of epoch ${lastEpoch}, and only ${this.#acceptedEpoch} was ever accepted`;
    throw this.#error("currentEpoch", problem);
  }

  /** Resolves when all requested writes have finished or failed. */
  settled(): Promise<unknown> {
    return this.#written;
  }

  /** @param after a write in progress that must be durable before the epoch is */
  async setCurrentEpoch(epoch: number, after?: Promise<void>): Promise<void> {
    invariant(epoch >= this.#currentEpoch, "currentEpoch never goes back");
    this.#currentEpoch = await this.#write("currentEpoch", epoch, after);
  }

  async setAcceptedEpoch(epoch: number): Promise<void> {
    invariant(epoch >= this.#acceptedEpoch, "acceptedEpoch never goes back");
    this.#acceptedEpoch = await this.#write("acceptedEpoch", epoch);
  }

  /** Sets currentEpoch to 0, because the history that it vouched for is gone. */
  async forgetHistory(): Promise<void> {
    this.#currentEpoch = await this.#write("currentEpoch", 0);
  }

  /**
   * Sets currentEpoch, and lowers acceptedEpoch to it. That is safe only for epochs that were never acknowledged to this
   * ensemble: those of a fork, of damaged files, or of a server that ran alone.
   */
  async resetTo(leaderEpoch: number): Promise<void> {
    this.#currentEpoch = await this.#write("currentEpoch", leaderEpoch);
    if (this.#acceptedEpoch > leaderEpoch) this.#acceptedEpoch = await this.#write("acceptedEpoch", leaderEpoch);
  }

  async #createCurrent(epoch: number): Promise<number> {
    if (epoch > 0 && !this.#isReadOnly)
      await writeFileAtomically(this.#disk, join(this.#directory, CREATING_EPOCHS_FILE), "");
    return this.#write("currentEpoch", epoch);
  }

  /**
   * Recreates a missing acceptedEpoch file. Throws instead of writing a value below currentEpoch, which would turn a
   * missing file into a wrong one.
   */
  async #createAccepted(epoch: number): Promise<number> {
    if (epoch >= this.#currentEpoch) return this.#write("acceptedEpoch", epoch);
    throw this.#error("acceptedEpoch", `the file is missing, although currentEpoch says ${this.#currentEpoch}`);
  }

  async #read(name: string): Promise<number | null> {
    const text = await readSmallFile(this.#disk, join(this.#directory, name));
    if (text === null) return null;
    const line = text.split(/\r?\n/, 1)[0] as string;
    const epoch = Number(line);
    if (!/^[+-]?\d+$/.test(line) || !Number.isSafeInteger(epoch)) {
      throw this.#error(name, `expected a decimal number, but found ${JSON.stringify(line)}`);
    }
    if (epoch < 0 || epoch > MAX_EPOCH)
      throw this.#error(name, `expected an epoch from 0 to ${MAX_EPOCH}, but found ${epoch}`);
    return epoch;
  }

  async #write(name: keyof Epochs, epoch: number, after?: Promise<void>): Promise<number> {
    invariant(Number.isInteger(epoch) && epoch >= 0 && epoch <= MAX_EPOCH, "only a valid epoch is made durable");
    if (this.#isReadOnly) return epoch;
    const writing = this.#written.then(() => {
      const earlier = [this.#record?.epochIntended(name, epoch), after];
      return writeFileAtomically(this.#disk, join(this.#directory, name), String(epoch), { after: earlier });
    });
    this.#written = writing.catch(() => {});
    await writing;
    this.#record?.epochStored(name, epoch);
    return epoch;
  }

  #error(name: string, problem: string): DamagedDataError {
    return new DamagedDataError(Damage.epoch, join(this.#directory, name), problem);
  }
}

/** The values in the epoch files, without any check: 0 for a file that is missing or invalid. */
export async function readEpochs(disk: Disk, directory: string): Promise<Epochs> {
  const read = async (name: string): Promise<number> => {
    const epoch = Number(await readSmallFile(disk, join(directory, name)));
    return Number.isSafeInteger(epoch) ? epoch : 0;
  };
  return { acceptedEpoch: await read("acceptedEpoch"), currentEpoch: await read("currentEpoch") };
}
