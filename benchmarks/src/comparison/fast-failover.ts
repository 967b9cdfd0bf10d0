/** Helpers for the suites that run an ensemble with `fastFailover`. */
import { setTimeout as wait } from "node:timers/promises";
import { connect, type ZooKeeper } from "@vivarium/client";
import { HOST } from "./server-probes.ts";
import type { RunningServer, Settings } from "./target.ts";

/** The timing of Apache ZooKeeper's sample zoo.cfg. */
export const SAMPLE_TIMING: Settings = { tickTime: 2000, initLimit: 10, syncLimit: 5 };
export const FAST_FAILOVER: Settings = { ...SAMPLE_TIMING, fastFailover: true };

const LOG_MESSAGE = "fastFailover applies";
const LOG_DEADLINE_MS = 10_000;
const POLL_MS = 50;
const CONNECT_ATTEMPTS = 100;

/**
 * Waits until the leader logs that the short timeouts apply.
 *
 * @throws Error if it does not, because the suite would then measure the timeouts of `syncLimit`.
 */
export async function untilFastFailoverApplies(leader: RunningServer): Promise<void> {
  const deadlineMs = performance.now() + LOG_DEADLINE_MS;
  while (!leader.output().includes(LOG_MESSAGE)) {
    if (performance.now() > deadlineMs)
      throw new Error(`the leader did not log "${LOG_MESSAGE}":\n${leader.output().slice(-4000)}`);
    await wait(POLL_MS);
  }
}

/**
 * Returns a client with default options that knows all `servers` and is connected to `wanted`. A client chooses its
 * server at random, so this creates clients until one chooses that server.
 */
export async function connectTo(wanted: RunningServer, servers: readonly RunningServer[]): Promise<ZooKeeper> {
  const addressOf = ({ port }: RunningServer) => `${HOST}:${port}`;
  for (let attempt = 0; attempt < CONNECT_ATTEMPTS; attempt++) {
    const client = await connect(servers.map(addressOf).join(","));
    if (client.server === addressOf(wanted)) return client;
    await client.close();
  }
  throw new Error(`none of ${CONNECT_ATTEMPTS} clients connected to ${addressOf(wanted)}`);
}
