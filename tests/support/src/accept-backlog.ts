import { connect } from "node:net";
import { NodeNetwork } from "@vivarium/core/runtime";

/** It fits in the smallest default accept queue, which holds 128 connections. */
const CONNECTIONS = 100;

/**
 * Fills the accept queue of a new listener, and repeats `step` until this process has emptied the queue.
 *
 * @param step work that waits for a later event-loop turn
 * @returns the steps per accepted connection, on Linux: about 1 if the work runs in every turn, and at most about 0.5 if
 *   it lets connections be accepted first
 */
export async function stepsPerAccept(step: () => Promise<unknown>): Promise<number> {
  const host = "127.0.0.1";
  let accepted = 0;
  const listener = await new NodeNetwork().listen({ host, port: 0 }, (connection) => {
    accepted++;
    connection.destroy();
  });
  const sockets = Array.from({ length: CONNECTIONS }, () => connect({ host, port: listener.port }));
  try {
    let steps = 0;
    for (; accepted < CONNECTIONS; steps++) await step();
    return steps / CONNECTIONS;
  } finally {
    for (const socket of sockets) socket.destroy();
    await listener.close();
  }
}
