// Small network helpers: free ports and four-letter words.

import { connect, createServer } from "node:net";

/** Returns a free TCP port on 127.0.0.1 that this function has not returned recently. */
export async function freePort() {
  for (;;) {
    const port = await unboundPort();
    if (recentPorts.includes(port)) continue;
    if (recentPorts.push(port) > REMEMBERED_PORTS) recentPorts.shift();
    return port;
  }
}

/**
 * Recently returned ports, which `freePort` skips. The operating system can offer the same unbound port twice: among 30
 * ports, that happens in about 5% of runs.
 */
const recentPorts = [];
const REMEMBERED_PORTS = 1000;

function unboundPort() {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.on("error", reject);
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address();
      server.close(() => resolve(port));
    });
  });
}

/**
 * Sends a four-letter word and returns the response.
 * @param {number} port
 * @param {string} word
 * @returns {Promise<string>}
 */
export function fourLetterWord(port, word, timeoutMs = 5000) {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1");
    let text = "";
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error(`${word}: no response within ${timeoutMs} ms`)));
    socket.setEncoding("utf8");
    socket.on("connect", () => socket.write(word));
    socket.on("data", (chunk) => {
      text += chunk;
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(text));
  });
}

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Polls `probe` until it returns a truthy value. On timeout, rejects with an error that includes `description`.
 * @template T
 * @param {string} description
 * @param {() => T | Promise<T>} probe
 */
export async function until(description, probe, { timeoutMs = 20_000, everyMs = 40 } = {}) {
  const deadline = Date.now() + timeoutMs;
  let lastError;
  while (Date.now() < deadline) {
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      lastError = error;
    }
    await sleep(everyMs);
  }
  throw new Error(`waited ${timeoutMs} ms for ${description}${lastError ? ` (${lastError.message})` : ""}`);
}
