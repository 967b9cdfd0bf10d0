/**
 * The shell's connection: made when a command first needs it, replaced by `connect`, gone after `close`. The session comes
 * back by itself; after an expiry a new one takes its place, with the watches of the old.
 */
import { type ClientOptions, type SessionEvent, type SessionState, ZooKeeper } from "@vivarium/client";
import { UsageError } from "./language/usage-error.ts";

export interface ConnectionOptions {
  readonly hosts: string;
  readonly client: ClientOptions;
  readonly onSessionEvent?: (event: SessionEvent) => void;
}

export class Connection {
  #hosts: string;
  readonly #options: ConnectionOptions;
  #zk: ZooKeeper | undefined;
  #isClosed = false;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#hosts = options.hosts;
  }

  /** "host:port,host:port/chroot" */
  get hosts(): string {
    return this.#hosts;
  }

  /** Who we are and how long we wait, for whoever connects beside this session. */
  get client(): ClientOptions {
    return this.#options.client;
  }

  /** Undefined before anything needed it. */
  get state(): SessionState | undefined {
    return this.#isClosed ? "closed" : this.#zk?.state;
  }

  /** Calls on it wait for the session. @throws UsageError after `close` */
  get zk(): ZooKeeper {
    if (this.#isClosed) throw new UsageError("Not connected: connect HOSTS makes a new session.");
    this.#zk ??= this.#connect(this.#hosts);
    return this.#zk;
  }

  /**
   * Ends the session and begins another one, with other servers if some are named.
   * @throws ClientOptionError for hosts that make no sense; then all stays as it is
   */
  async open(hosts = this.#hosts): Promise<void> {
    const before = this.#zk;
    this.#zk = this.#connect(hosts);
    this.#hosts = hosts;
    this.#isClosed = false;
    await before?.close();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const zk = this.#zk;
    this.#zk = undefined;
    await zk?.close();
  }

  #connect(hosts: string): ZooKeeper {
    const { client, onSessionEvent } = this.#options;
    return new ZooKeeper(hosts, {
      renewSession: true,
      ...client,
      ...(onSessionEvent === undefined ? {} : { onSessionEvent }),
    });
  }
}
