import { randomUUID } from "node:crypto";
import { type ClientOptions, connect, type ZooKeeper } from "../index.ts";
import { FaultProxy } from "./fault-proxy.ts";

/**
 * The context of one contract test. These tests specify the client's behaviour against any real server. `npm run
 * interop` runs them against Apache ZooKeeper and Vivarium, and the testkit's tests run them too.
 */
export interface ContractContext {
  /** "host:port" of the server, without chroot. */
  server: string;
  /** The server address with a chroot that is unique to this case. */
  connectString: string;
  /** A client connected to that chroot. Closed after the case. */
  zk: ZooKeeper;
  /** Connects another client to the same chroot. Closed after the case. */
  connect(options?: ClientOptions): Promise<ZooKeeper>;
  /** Connects a client through a fault-injecting proxy. */
  connectThrough(options?: ClientOptions): Promise<{ zk: ZooKeeper; proxy: FaultProxy }>;
}

export interface ContractCase {
  name: string;
  run(context: ContractContext): Promise<void>;
}

/** Runs one case; rejects when it fails. */
export async function runCase(contractCase: ContractCase, server: string): Promise<void> {
  const root = await connect(server, { connectTimeoutMs: 5000 });
  const chroot = `/contract-${randomUUID()}`;
  await root.create(chroot);
  const clients: ZooKeeper[] = [];
  const proxies: FaultProxy[] = [];
  const open = async (hosts: string, options: ClientOptions = {}): Promise<ZooKeeper> => {
    const zk = await connect(hosts + chroot, { sessionTimeoutMs: 6000, renewSession: false, ...options });
    clients.push(zk);
    return zk;
  };
  try {
    await contractCase.run({
      server,
      connectString: server + chroot,
      zk: await open(server),
      connect: (options) => open(server, options),
      connectThrough: async (options) => {
        const proxy = await FaultProxy.start(server);
        proxies.push(proxy);
        return { proxy, zk: await open(proxy.connectString, options) };
      },
    });
  } finally {
    await Promise.all(clients.map((zk) => zk.close()));
    await Promise.all(proxies.map((proxy) => proxy.stop()));
    await root.deleteSubtree(chroot);
    await root.close();
  }
}

/** Resolves at the next session event of the given type. */
export function sessionEvent(zk: ZooKeeper, type: string): Promise<void> {
  return new Promise((resolve) => {
    const stop = zk.onSessionEvent((event) => {
      if (event.type !== type) return;
      stop();
      resolve();
    });
  });
}
