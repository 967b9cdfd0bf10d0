// Runs each server in its own network namespace, to create real network partitions. It needs Linux and root.
//
//   server 1 ──┐           The links to the bridge can be cut, in one or both directions.
//   server 2 ──┤ bridge    Each server has a second link for clients, which is never cut,
//   server 3 ──┘           so that clients can still reach a partitioned server.
//
// Clients reach every server at 127.0.0.1 and its port, as they do without namespaces.

import { spawnSync } from "node:child_process";
import { connect, createServer, type Server } from "node:net";
import { must, needPrograms, run } from "./command.ts";

/** Addresses from the range reserved for network testing (RFC 2544). */
const peerAddress = (sid: number) => `198.18.0.${sid}`;
const clientsAddress = (sid: number, end: number) => `198.19.${sid}.${end}`;
const unusedMacAddress = "02:00:00:00:00:ff";

type LinkEnd = readonly [namespace: string, device: string];

const ip = (...args: string[]) => must("ip", args);

/** Returns the reason why network namespaces are unavailable, or undefined if they work. */
export async function namespaceSupportProblem(): Promise<string | undefined> {
  if (process.platform !== "linux") return "only Linux has network namespaces";
  const name = `probe-${process.pid}`;
  try {
    await needPrograms(["ip"], ["iproute2"]);
    await ip("netns", "add", name);
    await ip("-n", name, "link", "add", "bridge", "type", "bridge");
    await ip("-n", name, "link", "add", "one", "type", "veth", "peer", "name", "other");
    return undefined;
  } catch (error) {
    return (error as Error).message;
  } finally {
    await run("ip", ["netns", "delete", name]).catch(() => {});
  }
}

export class Namespaces {
  readonly quorumPort: number = 2888;
  readonly electionPort: number = 3888;
  readonly #sids: readonly number[];
  readonly #forwarders: Server[] = [];
  #onExit = () => this.#delete();
  /** Exits normally on a signal, so that the exit handlers remove the servers and namespaces. */
  #onSignal = () => process.exit(1);

  private constructor(sids: readonly number[]) {
    this.#sids = sids;
  }

  static async create(sids: readonly number[]): Promise<Namespaces> {
    const namespaces = new Namespaces(sids);
    process.once("exit", namespaces.#onExit);
    for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, namespaces.#onSignal);
    try {
      await namespaces.#setUp();
    } catch (error) {
      namespaces.remove();
      throw error;
    }
    return namespaces;
  }

  async #setUp(): Promise<void> {
    const hub = this.#name("hub");
    await ip("netns", "add", hub);
    await ip("-n", hub, "link", "add", "bridge", "type", "bridge");
    await ip("-n", hub, "link", "set", "bridge", "up");
    for (const sid of this.#sids) {
      const server = this.#name(sid);
      const link = this.#clientLink(sid);
      await ip("netns", "add", server);
      await ip("-n", server, "link", "set", "lo", "up");
      await ip("-n", hub, "link", "add", `to${sid}`, "type", "veth", "peer", "name", "peers", "netns", server);
      await ip("-n", hub, "link", "set", `to${sid}`, "master", "bridge", "up");
      await ip("-n", server, "address", "add", `${peerAddress(sid)}/24`, "dev", "peers");
      await ip("-n", server, "link", "set", "peers", "up");
      await ip("link", "add", link, "type", "veth", "peer", "name", "clients", "netns", server);
      await ip("address", "add", `${clientsAddress(sid, 1)}/30`, "dev", link);
      await ip("link", "set", link, "up");
      await ip("-n", server, "address", "add", `${clientsAddress(sid, 2)}/30`, "dev", "clients");
      await ip("-n", server, "link", "set", "clients", "up");
    }
  }

  #name(which: number | "hub"): string {
    return `interop-${process.pid}-${which}`;
  }

  #clientLink(sid: number): string {
    return `io${process.pid}-${sid}`;
  }

  /** Returns the address at which the other servers reach a server. */
  host(sid: number): string {
    return peerAddress(sid);
  }

  /** Returns the address at which clients reach a server without `forward`. */
  clientHost(sid: number): string {
    return clientsAddress(sid, 2);
  }

  /** Returns the command prefix that runs a program in a server's namespace. */
  enter(sid: number): string[] {
    return ["ip", "netns", "exec", this.#name(sid)];
  }

  /** Like `enter`, but the program still sees its cgroup's limits. `ip netns exec` hides them by mounting a new /sys. */
  enterWithCgroups(sid: number): string[] {
    return ["nsenter", `--net=/var/run/netns/${this.#name(sid)}`];
  }

  /** Limits the rate at which a server sends to its clients. The queue is long, so that no packet is lost. */
  async limitClientLink(sid: number, megabitsPerSecond: number): Promise<void> {
    await needPrograms(["tc"], ["iproute2"]);
    const server = this.#name(sid);
    const bucket = ["tbf", "rate", `${megabitsPerSecond}mbit`, "burst", "1mb", "limit", "100mb"];
    await must("tc", ["-n", server, "qdisc", "replace", "dev", "clients", "root", ...bucket]);
    // The congestion control decides how large the send buffers grow, and its default differs between machines.
    await ip("-n", server, "route", "replace", `${clientsAddress(sid, 0)}/30`, "dev", "clients", "congctl", "cubic");
  }

  /** Forwards 127.0.0.1:`port` to the same port in the server's namespace. */
  forward(sid: number, port: number): Promise<void> {
    const server = createServer({ noDelay: true, pauseOnConnect: true }, (near) => {
      const far = connect({ port, host: this.clientHost(sid), noDelay: true });
      near.pipe(far);
      far.pipe(near);
      near.on("error", () => far.destroy()).on("close", () => far.destroy());
      far.on("error", () => near.destroy()).on("close", () => near.destroySoon());
    });
    this.#forwarders.push(server);
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen(port, "127.0.0.1", () => resolve());
    });
  }

  /** Isolates a server from all other servers. */
  isolate(sid: number) {
    return ip("-n", this.#name("hub"), "link", "set", `to${sid}`, "down");
  }

  reconnect(sid: number) {
    return ip("-n", this.#name("hub"), "link", "set", `to${sid}`, "up");
  }

  /** Silently drops the packets from `from` to `to`. The opposite direction is unaffected. */
  block(from: number, to: number) {
    const neighbour = ["neighbour", "replace", peerAddress(to), "lladdr", unusedMacAddress, "nud", "permanent"];
    return ip("-n", this.#name(from), ...neighbour, "dev", "peers");
  }

  unblock(from: number, to: number) {
    return ip("-n", this.#name(from), "neighbour", "delete", peerAddress(to), "dev", "peers");
  }

  /**
   * Slows down a server's link in both directions. Rejects if the kernel does not support it.
   * @returns a description of the slowdown
   */
  async slowDown(sid: number): Promise<string> {
    await needPrograms(["tc"], ["iproute2"]);
    const ends: LinkEnd[] = [
      [this.#name(sid), "peers"],
      [this.#name("hub"), `to${sid}`],
    ];
    const kinds = { "40 ms delay": "netem delay 40ms 10ms", "1 Mbit/s": "tbf rate 1mbit burst 32kbit latency 400ms" };
    let problem = "";
    for (const [how, discipline] of Object.entries(kinds)) {
      const add = ([namespace, device]: LinkEnd) =>
        must("tc", ["-n", namespace, "qdisc", "replace", "dev", device, "root", ...discipline.split(" ")]);
      try {
        for (const end of ends) await add(end);
        return how;
      } catch (error) {
        problem = (error as Error).message;
      }
    }
    throw new Error(problem);
  }

  async speedUp(sid: number): Promise<void> {
    await must("tc", ["-n", this.#name(sid), "qdisc", "delete", "dev", "peers", "root"]);
    await must("tc", ["-n", this.#name("hub"), "qdisc", "delete", "dev", `to${sid}`, "root"]);
  }

  /** Removes the namespaces and links. The servers must have exited. */
  remove(): void {
    process.off("exit", this.#onExit);
    for (const signal of ["SIGINT", "SIGTERM"]) process.off(signal, this.#onSignal);
    for (const forwarder of this.#forwarders) forwarder.close();
    this.#delete();
  }

  /** Deletes the namespaces synchronously, because it also runs in an exit handler. */
  #delete(): void {
    for (const which of ["hub" as const, ...this.#sids]) spawnSync("ip", ["netns", "delete", this.#name(which)]);
    // A namespace survives while a process in it is still exiting, so delete the client links explicitly.
    for (const sid of this.#sids) spawnSync("ip", ["link", "delete", this.#clientLink(sid)]);
  }
}
