/** The address on which a server listens. */
export interface ServerAddress {
  /** The bound IP address, such as "127.0.0.1". */
  readonly host: string;
  /** The bound port. If the configuration says 0, this is the port that the system chose. */
  readonly port: number;
}

/** The result of {@link RunningServer.status}. It does not change afterwards. */
export interface ServerStatus {
  /** The ID from the myid file; 0 on a standalone server. */
  readonly serverId: number;
  /** The role in which the server serves clients; null while it serves none, for example during an election. */
  readonly role: "standalone" | "leader" | "follower" | "observer" | "read-only" | null;
}

/** Options for {@link RunningServer.stop}. */
export interface StopOptions {
  /**
   * Makes a leader hand over to a follower before it stops, which takes at most 2.5 times `leaderTransferTimeoutMs`. The
   * membership does not change. Default: false.
   */
  readonly transferLeadership?: boolean;
}

/** A started server, either standalone or an ensemble member. Stop it to release its ports and data directories. */
export interface RunningServer {
  /** The address for plaintext clients. Equal to `secureAddress` if the server accepts only TLS. */
  readonly address: ServerAddress;
  /** The address for TLS clients; null if there is no secure client port. */
  readonly secureAddress: ServerAddress | null;
  /**
   * Resolves when the server has stopped on request. Rejects with the cause, such as a `StorageError`, if it fails. That
   * never counts as an unhandled rejection, so the process keeps running.
   */
  readonly stopped: Promise<void>;
  /** Returns the server's current role. For metrics, send the four-letter word `mntr` to the client port. */
  status(): ServerStatus;
  /**
   * Shuts down gracefully: stops reading requests, flushes proposed transactions to disk, and closes connections and
   * files. It is safe to call more than once.
   */
  stop(options?: StopOptions): Promise<void>;
}
