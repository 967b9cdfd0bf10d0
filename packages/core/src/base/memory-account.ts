/** The kinds of memory consumer. Metrics report the budget by these names. */
export const MEMORY_KINDS = ["clients", "admin", "gateway", "replication", "history"] as const;
export type MemoryKind = (typeof MEMORY_KINDS)[number];

/** Something whose buffers a client or a peer can grow: a connection, an event stream, a learner's queue. */
export interface MemoryConsumer {
  readonly kind: MemoryKind;
  /**
   * The remote party, usually its address. Consumers of one owner are added up, so that an attacker gains nothing by
   * spreading its buffers over many connections. Default: the consumer is counted separately.
   */
  readonly owner?: string | undefined;
  /**
   * The size up to which the consumer is protected from shedding. A protected consumer is shed only if the unprotected
   * consumers hold almost nothing. Default 0.
   */
  readonly protectedBytes?: number | undefined;
  /**
   * Whether the consumer's buffers are emptying normally. Such a consumer is shed after the stalled consumers of the
   * same owner. Called only when the budget is exhausted. Default false.
   */
  isProgressing?(): boolean;
  /**
   * Whether the consumer is long-lived. If so, its bytes are weighted by a quarter when choosing what to shed. Default
   * false.
   */
  isEstablished?(): boolean;
  /**
   * The part of the consumer's bytes that waits for the server, and not for the remote party. It counts fully towards
   * the limit, but hardly when choosing what to shed. Default 0.
   */
  inTransitBytes?(): number;
  /**
   * The part of the consumer's bytes that the remote party has had no chance to take yet. It counts fully when choosing an
   * owner, but hardly when choosing among that owner's established consumers. Default 0.
   */
  newBytes?(): number;
  /**
   * Drops the consumer's buffers, usually by closing the connection. The account is already closed. This is called from
   * inside `charge` or `set` of any account, so it must defer work that is not re-entrant. A consumer without this
   * method is never shed and must limit itself to a share of {@link MemoryAccounts.floorBytes}.
   *
   * @param bytes the bytes that the consumer held
   */
  shed?(bytes: number): void;
}

/** The bytes that one consumer holds. After `close`, or after it was shed, every call is ignored. */
export interface MemoryAccount {
  readonly bytes: number;
  readonly isOpen: boolean;
  /** Adds bytes, and sheds consumers if the budget is exhausted. @returns false if this account is closed or was shed */
  charge(bytes: number): boolean;
  release(bytes: number): void;
  /**
   * Sets the account's total by charging or releasing the difference.
   *
   * @returns false if this account is closed or was shed
   */
  set(bytes: number): boolean;
  /** Releases everything. */
  close(): void;
  /** Sheds the consumer although the budget may not be exhausted. @param reason a message for the log */
  shed(reason: string): void;
}

/** What a consumer needs of the memory budget, which the server implements. See docs/internals/memory.md. */
export interface MemoryAccounts {
  /** The part of the limit that is not borrowed. Derive other limits from this, because the rest can be taken back. */
  readonly floorBytes: number;
  /** Opens an empty account. The consumer must close it when it ends. */
  open(consumer: MemoryConsumer): MemoryAccount;
}
