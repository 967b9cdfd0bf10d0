import { type ClientOptions, type SessionEvent, type SessionState, ZooKeeper } from "@vivarium/client";
import { ShellUsageError } from "./language/shell-usage-error.ts";

/** A command needs a session, and the shell has none. */
export class NotConnectedError extends ShellUsageError {}

export interface ConnectionOptions {
  readonly hosts: string;
  readonly client: ClientOptions;
  readonly onSessionEvent?: (event: SessionEvent) => void;
}

/**
 * The shell's ZooKeeper client. It is created on first use, replaced by `connect`, and removed by `close`. The client
 * reconnects automatically. If the session expires, the client opens a new one and restores its watches, unless
 * `renewSession` is false.
 */
export class Connection {
  #hosts: string | undefined;
  readonly #options: ConnectionOptions;
  #zk: ZooKeeper | undefined;
  #isClosed = false;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#hosts = options.hosts;
  }

  /**
   * The connect string: "host:port,host:port/chroot".
   *
   * @throws NotConnectedError after `forgetServers`
   */
  get hosts(): string {
    if (this.#hosts === undefined)
      throw new NotConnectedError("Not connected: the last connect failed. Use connect HOSTS to open a new session.");
    return this.#hosts;
  }

  /** The credentials and timeouts, for commands that open additional connections. */
  get client(): ClientOptions {
    return this.#options.client;
  }

  /** Undefined until the client is first used. */
  get state(): SessionState | undefined {
    return this.#isClosed ? "closed" : this.#zk?.state;
  }

  /**
   * The client. Its calls wait until the session is established.
   *
   * @throws NotConnectedError after `close`
   */
  get zk(): ZooKeeper {
    const { hosts } = this;
    if (this.#isClosed) throw new NotConnectedError("Not connected. Use connect HOSTS to open a new session.");
    this.#zk ??= this.#connect(hosts);
    return this.#zk;
  }

  /**
   * Closes the session and opens a new one, by default with the same servers.
   *
   * @throws ClientOptionError if `hosts` is invalid; the current session then stays open
   */
  async open(hosts = this.hosts): Promise<void> {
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

  /** Closes the session. Until `open` succeeds with a connect string, no command can reach the previous servers. */
  async forgetServers(): Promise<void> {
    this.#hosts = undefined;
    await this.close();
  }

  #connect(hosts: string): ZooKeeper {
    // Without a listener, the client would print a process warning when a session expires.
    const { client, onSessionEvent = () => undefined } = this.#options;
    return new ZooKeeper(hosts, { ...client, onSessionEvent });
  }
}
