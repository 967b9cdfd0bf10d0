import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { createServer } from "node:net";

const FIRST_PORT = 20_000;
const PORT_LIMIT = 32_000;

/** Returns one port, reserved as by {@link freePorts}. */
export async function freePort(): Promise<number> {
  const [port] = await freePorts(1);
  return port as number;
}

/**
 * Returns distinct ports that are free on 127.0.0.1. A server may bind one much later, as a leader does with its quorum
 * port. They are therefore below the range from which the operating system assigns ports, and reserved against other
 * test processes.
 */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freeBasePort([0]));
  return ports;
}

/**
 * Returns a value for `vivarium ensemble --port`. The client, quorum and election ports of up to three servers are
 * reserved as by {@link freePorts}.
 */
export function freeEnsemblePort(): Promise<number> {
  return freeBasePort([0, 1000, 2000].flatMap((offset) => [offset, offset + 1, offset + 2]));
}

/** Reserves a free port at each of the offsets from a base port, and returns the base port. */
async function freeBasePort(offsets: readonly number[]): Promise<number> {
  for (;;) {
    const base = randomInt(FIRST_PORT, PORT_LIMIT - Math.max(...offsets));
    const ports = offsets.map((offset) => base + offset);
    const areFree = await Promise.all(ports.map(async (port) => (await reserve(port)) && (await canListen(port))));
    if (areFree.every(Boolean)) return base;
  }
}

/** Binds the UDP port of the same number until this process exits. Returns false if it is taken. */
function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4").unref();
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(port, "127.0.0.1", () => resolve(true));
  });
}

function canListen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
