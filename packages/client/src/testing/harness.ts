import { type ConnectOptions, MemoryNetwork, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { type ClientOptions, type SessionEvent, ZooKeeper } from "../index.ts";
import { ScriptedServer } from "./scripted-server.ts";

/** A client and a scripted server on a virtual clock. Time advances only through `run`. */
export interface Harness {
  clock: VirtualClock;
  network: MemoryNetwork;
  server: ScriptedServer;
  zk: ZooKeeper;
  events: SessionEvent[];
  /** Names of the session events so far. */
  eventTypes(): string[];
  run(ms?: number): Promise<void>;
}

export interface HarnessOptions extends ClientOptions {
  connectString?: string;
  /** The session timeout that the server negotiates. Default: 6000. */
  timeoutMs?: number;
  /** Configures the server before the client is created. */
  prepare?: (server: ScriptedServer, network: MemoryNetwork) => void | Promise<void>;
}

export const CLIENT_ADDRESS = "10.0.1.1";

export async function startHarness({
  connectString,
  prepare,
  timeoutMs = 6000,
  ...options
}: HarnessOptions = {}): Promise<Harness> {
  const clock = new VirtualClock();
  const network = new MemoryNetwork({ clock });
  const server = await ScriptedServer.start({ network, timeoutMs });
  await prepare?.(server, network);
  const events: SessionEvent[] = [];
  const zk = new ZooKeeper(connectString ?? "10.0.0.1:2181", {
    sessionTimeoutMs: timeoutMs,
    renewSession: false,
    clock,
    network: network.host(CLIENT_ADDRESS),
    random: new SeededRandom(1),
    onSessionEvent: (event) => events.push(event),
    ...options,
  });
  const run = (ms = 0): Promise<void> => clock.run(ms);
  await run(1);
  return { clock, network, server, zk, events, run, eventTypes: () => events.map((event) => event.type) };
}

export const ADDRESSES = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];

/** Starts a server at each of `ADDRESSES`. The name "zk" has all of them at first, and "slow" is never resolved. */
export async function startNamedServers(timeoutMs = 6000) {
  const clock = new VirtualClock();
  const network = new MemoryNetwork({ clock });
  const servers = await Promise.all(ADDRESSES.map((address) => ScriptedServer.start({ network, address, timeoutMs })));
  const records = new Map([["zk", ADDRESSES]]);
  const attempts: ConnectOptions[] = [];
  const lookup = async (name: string): Promise<string[]> => {
    if (name === "slow") await new Promise(() => undefined);
    return records.get(name) ?? Promise.reject(new Error("ENOTFOUND"));
  };
  const connect = (target: ConnectOptions) => {
    attempts.push(target);
    const [host = target.host] = target.addresses ?? records.get(target.host) ?? [];
    return network.host(CLIENT_ADDRESS).connect({ host, port: target.port });
  };
  const open = (hosts: string, seed: number, options: ClientOptions = {}): ZooKeeper =>
    new ZooKeeper(hosts, {
      sessionTimeoutMs: timeoutMs,
      renewSession: false,
      clock,
      network: { connect, lookup },
      random: new SeededRandom(seed),
      ...options,
    });
  return { clock, network, servers, records, attempts, open };
}

/** Simulates a blocked event loop: the clock advances without running timers or delivering packets. */
export function pauseProcess(clock: { monotonicMs(): number }, ms: number): void {
  const now = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => now() + ms;
}
