/**
 * Carries each change of the membership out in this server: on disk before anything depends on it, then at its ports.
 *
 *   proposed ─► zoo.cfg.dynamic.next ─► its transaction may go into the log; a leader's epoch that came with it may be current
 *   in force ─► the ports for clients and for elections move ─► zoo.cfg.dynamic.VERSION, zoo.cfg
 *
 * Otherwise a server could come back with a transaction in its log whose quorums it does not know, and decide by those
 * of before. The log waits for no longer than one small file takes.
 */
import { Fifo } from "@vivarium/core/base";
import { formatHostAndPort, type HostAndPort, type Member } from "@vivarium/core/protocol";
import type { Logger } from "@vivarium/core/runtime";
import type { LogEntry, Membership } from "../zab/index.ts";
import type { MembershipFiles } from "./membership-files.ts";

export interface MembershipKeeperOptions {
  readonly membership: Membership;
  /** Null for a server without a zoo.cfg, whose membership does not change. */
  readonly files: MembershipFiles | null;
  readonly logger: Logger;
  /** Where clients are served as long as this server's line does not say otherwise. */
  readonly clientDoor: HostAndPort;
  /** Adds to the log. */
  append(entry: LogEntry): void;
  /** Serves clients where this server's line says by then. Both may take long, when the new port is not free. */
  moveClientPort(): Promise<void>;
  /** The same for elections. */
  moveElectionPort(): Promise<void>;
  /** What cannot be kept must not be promised: the server ends. */
  readonly fail: (message: string, error: Error) => void;
}

/** Nobody has let the server write beside its zoo.cfg. A disk that is full or broken is another matter. */
const FORBIDDEN: readonly unknown[] = ["EACCES", "EPERM", "EROFS", "EBUSY"];

export class MembershipKeeper {
  readonly #options: MembershipKeeperOptions;
  /** Versions that the files have; what they had at the start was read from them. */
  #inForce: number;
  #next: number;
  #clientDoor: string;
  #electionDoors: string;
  readonly #moveClientPort: () => void;
  readonly #moveElectionPort: () => void;
  /** All that is to be written, one after the other. */
  #writing: Promise<void> = Promise.resolve();
  /** Entries that wait for a membership to be stored. They are not copied: see `releaseWatermark`. */
  readonly #held = new Fifo<LogEntry>();
  #heldBytes = 0;
  #storing = 0;
  #logged: Promise<void> = Promise.resolve();

  constructor(options: MembershipKeeperOptions) {
    const { membership, clientDoor } = options;
    this.#options = options;
    this.#inForce = membership.version;
    this.#next = membership.lastSeen.version;
    this.#clientDoor = formatHostAndPort(clientDoor);
    this.#electionDoors = electionDoors(membership.self);
    const failed = (error: Error): void => options.fail("a port cannot be moved", error);
    this.#moveClientPort = oneAtATime(() => options.moveClientPort(), failed);
    this.#moveElectionPort = oneAtATime(() => options.moveElectionPort(), failed);
    membership.onChange = () => this.#changed();
  }

  /** What this server knows of the membership by now is on disk. @throws StorageError: this server ends */
  stored(): Promise<void> {
    return this.#writing;
  }

  /** What was appended is handed to the log; files that it does not depend on may still be written. */
  logged(): Promise<void> {
    return this.#logged;
  }

  /** Nothing is being written any more; what could not be has ended the server. */
  async atRest(): Promise<void> {
    await Promise.allSettled([this.#writing, this.#logged]);
  }

  begin(): void {
    this.#write((files) => files.backUp());
  }

  /** Total size of the entries that wait for a membership to be stored. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  append(entry: LogEntry): void {
    if (this.#storing === 0) return this.#options.append(entry);
    this.#held.push(entry);
    this.#heldBytes += entry.entry.length;
  }

  #changed(): void {
    const { membership, files, logger } = this.#options;
    const { inForce, lastSeen, self } = membership;
    const isNews = inForce.version !== this.#inForce;
    const isSettled = membership.proposed === null;
    if (isNews) {
      this.#inForce = inForce.version;
      const version = inForce.version.toString(16);
      logger.info("a new membership is in force", { version, voters: membership.voters.length });
    }
    // Who is no member yet has moved by the proposal.
    if (isNews || !inForce.members.includes(self)) this.#movePorts();
    // What was proposed may be what is in force now: its file goes when the other one is there.
    this.#write(async (files) => {
      if (isNews) await files.storeInForce(inForce, self);
      if (isSettled) await files.removeNext();
    });
    if (isSettled) {
      if (this.#next !== this.#inForce)
        logger.debug("a proposed membership is void", { version: this.#next.toString(16) });
      this.#next = this.#inForce;
    } else if (lastSeen.version !== this.#next && files !== null) {
      this.#next = lastSeen.version;
      this.#storing++;
      this.#write((files) => files.storeNext(lastSeen));
      this.#logged = this.#writing.then(() => this.#release()).catch(this.#failed);
    }
  }

  #release(): void {
    if (--this.#storing > 0) return;
    this.#heldBytes = 0;
    for (let entry = this.#held.shift(); entry !== undefined; entry = this.#held.shift()) this.#options.append(entry);
  }

  /**
   * A server that may not write there goes on; what that means for its next start somebody must know. Any other failure ends
   * it, before its log has what the files lack.
   */
  #write(work: (files: MembershipFiles) => Promise<void>): void {
    const { files, logger } = this.#options;
    if (files === null) return;
    this.#writing = this.#writing
      .then(() => work(files))
      .catch((error: Error) => {
        const { code = (error.cause as { code?: string } | undefined)?.code } = error as { code?: string };
        if (!FORBIDDEN.includes(code)) throw error;
        logger.error(
          "the membership cannot be written, and this server will start with the one before: let it write beside its zoo.cfg, or write the files by hand",
          { problem: error.message },
        );
      });
    this.#writing.catch(this.#failed);
  }

  readonly #failed = (error: Error): void => this.#options.fail("the membership cannot be written", error);

  #movePorts(): void {
    const { self } = this.#options.membership;
    if (self.client !== undefined && formatHostAndPort(self.client) !== this.#clientDoor) {
      this.#clientDoor = formatHostAndPort(self.client);
      this.#moveClientPort();
    }
    if (electionDoors(self) === this.#electionDoors) return;
    this.#electionDoors = electionDoors(self);
    this.#moveElectionPort();
  }
}

/** A port that moves again while it still waits for its new place must not end up in two. */
function oneAtATime(move: () => Promise<void>, failed: (error: Error) => void): () => void {
  let last = Promise.resolve();
  return () => {
    last = last.then(move).catch(failed);
  };
}

function electionDoors({ addresses }: Member): string {
  return addresses.map(({ host, electionPort }) => formatHostAndPort({ host, port: electionPort })).join();
}
