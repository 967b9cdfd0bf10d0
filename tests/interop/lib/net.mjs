// Small network helpers: free ports and four-letter words.

import { connect } from "node:net";

export { freePort } from "../../support/dist/processes/free-ports.js";

/**
 * Returns the TCP port of a listening server.
 * @param {import("node:net").Server} server
 */
export const portOf = (server) => /** @type {import("node:net").AddressInfo} */ (server.address()).port;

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
