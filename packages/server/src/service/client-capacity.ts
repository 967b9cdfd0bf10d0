/**
 * The memory that clients hold for as long as they are connected, and the limits on it. Requests and unsent replies are
 * left out, because they come and go.
 */
import type { ClientLimit } from "@vivarium/core/base";
import type { ServerConfig } from "../config/index.ts";
import { CONNECTION_BYTES, TLS_BYTES, WATCH_HEAP_SHARE } from "../connections/index.ts";
import type { MemoryGauge } from "../memory/index.ts";
import { borrowableBytes, splitMemory } from "../memory/index.ts";
import { heapOfPath, SHARED_WATCH_BYTES } from "../tree/index.ts";
import type { ServerInService } from "./server-in-service.ts";

/** The share of a limit that counts as headroom. Clients that reconnect need the rest for their requests and replies. */
const USABLE_SHARE = 0.9;

interface Connections {
  readonly connections: number;
  /** How many of `connections` use TLS. */
  readonly tlsConnections: number;
}

const bytesOf = ({ connections, tlsConnections }: Connections): number =>
  connections * CONNECTION_BYTES + tlsConnections * TLS_BYTES;

/**
 * Returns the bytes that this server's clients would need on other members (`load`), and those that it has left for the
 * clients of others (`headroom`). A limit that is infinite is omitted.
 *
 * A path that several clients watch here is assumed to be watched on the other members too, so it is not in the load.
 * An observer without clients has no headroom, because it may be in no client's connect string.
 */
export function clientCapacityOf(
  { listener, tree, memory }: ServerInService,
  isObserver: boolean,
): Record<"load" | "headroom", ReadonlyMap<ClientLimit, number>> {
  const clients = { connections: 0, tlsConnections: 0 };
  for (const { state, socket } of listener.connections()) {
    if (state !== "open" || socket.isInProcess === true) continue;
    clients.connections++;
    if (socket.security !== undefined) clients.tlsConnections++;
  }
  const usableShare = isObserver && clients.connections === 0 ? 0 : USABLE_SHARE;
  const { heapBytes, sharedPathBytes } = tree.watches;
  const [load, headroom] = [new Map<ClientLimit, number>(), new Map<ClientLimit, number>()];
  const add = (limit: ClientLimit, bytes: { limit: number; clients: number; others: number }): void => {
    if (!Number.isFinite(bytes.limit)) return;
    load.set(limit, bytes.clients - sharedPathBytes);
    headroom.set(limit, Math.max(0, Math.floor(usableShare * bytes.limit) - bytes.clients - bytes.others));
  };
  const budget = listener.memoryBudget;
  const others = budget.usedBytesOf("history") + budget.usedBytesOf("replication");
  add("budget", { limit: budget.limitBytes, clients: bytesOf(clients) + heapBytes, others });
  add("heap", { limit: WATCH_HEAP_SHARE * memory.heapBytes, clients: heapBytes, others: 0 });
  return { load, headroom };
}

/** A server that is not running yet. */
export interface PlannedServer {
  readonly config: Pick<ServerConfig, "memoryLimit" | "bufferMemoryLimit">;
  readonly memory: Pick<MemoryGauge, "totalBytes" | "heapBytes">;
  readonly treeBytes: number;
}

/**
 * Estimates what clients would need of each limit of a server.
 *
 * @param clients.pathLength the length of the paths if each watch has its own; undefined if many watches share each path
 */
export function estimateClientMemory(
  { config, memory, treeBytes }: PlannedServer,
  clients: Connections & { readonly watches: number; readonly pathLength?: number },
): Record<ClientLimit, { readonly neededBytes: number; readonly limitBytes: number }> {
  const { watches, pathLength } = clients;
  const watchBytes = watches * (pathLength === undefined ? SHARED_WATCH_BYTES : heapOfPath(pathLength));
  const split = splitMemory(config, memory.totalBytes);
  const borrowedBytes = borrowableBytes(split, { treeBytes, residentBytes: 0, heapShare: 0 });
  return {
    budget: { neededBytes: bytesOf(clients) + watchBytes, limitBytes: split.bufferBytes + borrowedBytes },
    heap: { neededBytes: watchBytes, limitBytes: WATCH_HEAP_SHARE * memory.heapBytes },
  };
}
