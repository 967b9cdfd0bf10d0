/** What whoever starts a server holds, alone or a member of an ensemble. */

import type { Zxid } from "@vivarium/core/protocol";
import type { Address } from "../connections/client-port.ts";
import type { ServerFacts } from "./server-facts.ts";
import type { ZooKeeperServer } from "./zookeeper-server.ts";

export interface RunningServer {
  /** Where clients come; with TLS alone, the same as `secureAddress`. */
  readonly address: Address;
  /** Where clients speak TLS; null where they do not. */
  readonly secureAddress: Address | null;
  /** The server in service, for those who hold it in their own process. @throws Error while there is none */
  readonly server: ZooKeeperServer;
  /** What it knows of itself at this moment; also before it serves, and while it has no leader. */
  facts(): ServerFacts;
  /**
   * Puts what a snapshot holds in the place of all that this server has, in memory and on disk. Its clients are let go and
   * may come again. Members of an ensemble have no such thing: their leader would bring them into step again.
   * @throws ProtocolError when it is no whole snapshot: then nothing has changed
   */
  restore?(snapshot: AsyncIterable<Uint8Array>): Promise<Zxid>;
  /**
   * Sends an observer to another follower, where those serve observers. Undefined on a server that runs alone.
   * @returns why that cannot be, and what can; null when it is on its way, or there
   */
  learnFrom?(serverId: number): string | null;
  /** Takes no more requests, lets what was proposed reach the disk, closes connections and files. */
  stop(): Promise<void>;
  /** Resolves once stopped; rejects if a fault was the reason. */
  readonly stopped: Promise<void>;
}

/** Starts a server; one that cannot start leaves nothing open. @throws what `start` throws */
export async function started<S extends RunningServer & { start(): Promise<void> }>(server: S): Promise<S> {
  try {
    await server.start();
    return server;
  } catch (error) {
    await server.stop();
    throw error;
  }
}
