import { once } from "node:events";
import net from "node:net";
import type { Listener, ListenOptions } from "../network.ts";

/** Opens a listener in one thread. */
type Listen = (options: ListenOptions) => Promise<Listener>;

/**
 * Listens on one port in several threads with SO_REUSEPORT. The kernel distributes the connections among them.
 *
 * SO_REUSEPORT would also let a second server share the port by accident, and each would get some of the clients. So
 * unless `options.reusePort` asks for that, the port is first bound exclusively, which fails with EADDRINUSE if it has
 * any listener. That also selects the port if `options.port` is 0.
 */
export async function listenOnSharedPort(threads: readonly Listen[], options: ListenOptions): Promise<Listener> {
  const [first] = threads as readonly [Listen];
  if (options.reusePort === true && options.port !== 0) return listenInAll(threads, options);
  const lock = options.port === 0 ? null : await lockAddress(options);
  try {
    const exclusive = await first({ ...options, reusePort: false });
    await exclusive.close();
    return await listenInAll(threads, { ...options, host: exclusive.host, port: exclusive.port });
  } finally {
    lock?.close();
  }
}

async function listenInAll(threads: readonly Listen[], options: ListenOptions): Promise<Listener> {
  const listeners: Listener[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(listeners.map((listener) => listener.close()));
  };
  let { host, port } = options;
  try {
    for (const listen of threads) {
      const listener = await listen({ ...options, ...(host === undefined ? {} : { host }), reusePort: true });
      listeners.push(listener);
      // A name is resolved only once, so that all threads bind the same address.
      ({ host, port } = listener);
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { host: host ?? "", port, close };
}

/**
 * Keeps two servers that start at the same time from both passing the exclusive bind. The lock is an abstract Unix
 * socket: like a port, it belongs to the network namespace and is released when its process dies.
 */
async function lockAddress({ host = "", port }: ListenOptions): Promise<net.Server | null> {
  const lock = net.createServer((socket) => socket.destroy());
  try {
    await once(lock.listen(`\0vivarium-listen-${port}-${host.slice(0, 64)}`), "listening");
    return lock;
  } catch (error) {
    // A sandbox may forbid Unix sockets. The exclusive bind still detects a server that is already running.
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") return null;
    const problem = `listen EADDRINUSE: another server is starting to listen on ${host}:${port}`;
    throw Object.assign(new Error(problem), { code: "EADDRINUSE", syscall: "listen", port });
  }
}
