/** Builds and controls link-delay, a proxy in C that delays TCP connections more precisely than Node.js timers can. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { compile } from "./compile.ts";
import { HOST } from "./server-probes.ts";

/** A running proxy. Call one method at a time. */
export interface LinkDelay {
  /** Returns a port whose connections the proxy forwards to `port`. */
  forward(port: number): Promise<number>;
  /** Delays each direction of all connections by half of this time. There is no delay at first. */
  setRoundTrip(roundTripMs: number): Promise<void>;
  /** Sends one byte through the proxy to an echo server, and resolves when it is back. */
  echo(): Promise<unknown>;
}

/** Runs `work` with a proxy, which is compiled into `directory` if necessary. */
export async function withLinkDelay(directory: string, work: (link: LinkDelay) => Promise<void>): Promise<void> {
  const program = await compile(directory, { name: "link-delay", source: "link-delay.c" });
  const proxy = spawn(program, { stdio: ["pipe", "pipe", "inherit"] });
  const answers = createInterface(proxy.stdout)[Symbol.asyncIterator]();
  async function command(line: string): Promise<number> {
    proxy.stdin.write(`${line}\n`);
    const { done, value } = await answers.next();
    if (done === true) throw new Error(`link-delay exited instead of answering "${line}"`);
    return Number(value);
  }
  const forward = (port: number) => command(`forward ${port}`);
  const echoServer = createServer({ noDelay: true }, (socket) => socket.pipe(socket));
  try {
    await once(echoServer.listen(0, HOST), "listening");
    const port = await forward((echoServer.address() as AddressInfo).port);
    const socket = connect({ host: HOST, port, noDelay: true });
    await work({
      forward,
      async setRoundTrip(roundTripMs) {
        await command(`delay ${Math.round((roundTripMs * 1000) / 2)}`);
      },
      echo() {
        socket.write("x");
        return once(socket, "data");
      },
    });
  } finally {
    // The proxy exits at the end of its input, which also closes the echo connection.
    proxy.stdin.end();
    echoServer.close();
  }
}
