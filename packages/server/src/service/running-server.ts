import type { Zxid } from "@vivarium/core/protocol";
import type { Address } from "./client-port.ts";
import type { ServerStatus } from "./server-status.ts";
import type { ZooKeeperServer } from "./zookeeper-server.ts";

/** Options for {@link RunningServer.stop}. */
export interface StopOptions {
  /**
   * Makes a leader hand over to a follower before it stops, which takes at most 2.5 times `leaderTransferTimeoutMs`. The
   * membership does not change. Default false.
   */
  readonly transferLeadership?: boolean;
}

/**
 * A handle to a started server, either standalone or an ensemble member. Call {@link RunningServer.stop} to release its
 * ports and data directories.
 */
export interface RunningServer {
  /** The bound host and port for plaintext clients. Equal to `secureAddress` if the server accepts only TLS. */
  readonly address: Address;
  /** The bound host and port for TLS clients; null if there is no secure client port. */
  readonly secureAddress: Address | null;
  /**
   * The object that currently serves clients, for inspecting the tree and sessions in the same process. An ensemble
   * member replaces it after each election.
   * @throws Error if the server is not serving, for example during an election
   */
  readonly server: ZooKeeperServer;
  /**
   * Returns the server's current role, ports, configuration and statistics. Also works while the server is not serving.
   */
  status(): ServerStatus;
  /**
   * Replaces all data, in memory and on disk, with a snapshot. Clients are disconnected and may reconnect. Defined only
   * on a standalone server, because a leader would resync an ensemble member.
   * @param snapshot the content of a snapshot file
   * @returns the last zxid in the snapshot
   * @throws ProtocolError if the snapshot is incomplete or corrupt; the data is unchanged in that case
   * @throws StorageError if the snapshot cannot be written, in which case the server keeps serving the old data. After a
   *   later disk error the server stops, and its files hold the old data or the snapshot's.
   */
  restore?(snapshot: AsyncIterable<Uint8Array>): Promise<Zxid>;
  /**
   * Makes an observer replicate from another follower (see `observerMasterPort`). Undefined on a standalone server.
   * @param serverId the ID of the follower
   * @returns null if the observer is switching or already uses that follower; otherwise the reason for the refusal
   */
  learnFrom?(serverId: number): string | null;
  /**
   * Returns the membership in the format of /zookeeper/config, even without a quorum, if a client without credentials
   * may read that node. Undefined on a standalone server.
   */
  publicMembership?(): string | undefined;
  /**
   * Prepares a `stop`, which must follow: moves a member's clients to the other members gradually, and leaves the rest of
   * `shutdownTimeoutMs` for the stop. Resolves at once if that would not help. Undefined on a standalone server.
   */
  drain?(): Promise<void>;
  /**
   * Shuts down gracefully: stops reading requests, flushes proposed transactions to disk, and closes connections and
   * files. It is safe to call more than once.
   */
  stop(options?: StopOptions): Promise<void>;
  /** Resolves when the server has stopped on request. Rejects with the cause if it stopped because of a failure. */
  readonly stopped: Promise<void>;
}

/** Starts a server and returns it. If startup fails, releases its resources and rethrows the error. */
export async function startOrCleanUp<S extends RunningServer & { start(): Promise<void> }>(server: S): Promise<S> {
  try {
    await server.start();
    return server;
  } catch (error) {
    await server.stop();
    throw error;
  }
}
