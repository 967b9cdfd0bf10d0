// Small network helpers: free ports and four-letter words.

import { connect, createServer } from "node:net";

/** A TCP port on 127.0.0.1 that was free a moment ago. */
export async function freePort() {
  for (;;) {
    const port = await unboundPort();
    if (given.includes(port)) continue;
    if (given.push(port) > REMEMBERED_PORTS) given.shift();
    return port;
  }
}

/** The system offers a port again as long as nobody has bound it: among thirty, two are the same in one run of twenty. */
const given = [];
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
 * Sends a four-letter word and returns the whole answer.
 * @param {number} port
 * @param {string} word
 * @returns {Promise<string>}
 */
export function fourLetterWord(port, word, timeoutMs = 5000) {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1");
    let text = "";
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error(`${word}: no answer in ${timeoutMs} ms`)));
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
 * Waits until `probe` gives a truthy value; rejects with `what` when the time is over.
 * @template T
 * @param {string} what
 * @param {() => T | Promise<T>} probe
 */
export async function until(what, probe, { timeoutMs = 20_000, everyMs = 40 } = {}) {
  const deadline = Date.now() + timeoutMs;
  let last;
  while (Date.now() < deadline) {
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      last = error;
    }
    await sleep(everyMs);
  }
  throw new Error(`waited ${timeoutMs} ms for ${what}${last ? ` (${last.message})` : ""}`);
}
