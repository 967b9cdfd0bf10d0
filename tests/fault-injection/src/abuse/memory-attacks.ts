/** The attacks on a server's memory. Each defines one round, which is repeated until the test ends. */
import { setTimeout as sleep } from "node:timers/promises";
import { AddWatchMode } from "@vivarium/core/protocol";
import { addWatch, auth, create, exists, getData, setData, watchAll } from "@vivarium/test-support";
import type { CheckingClient } from "@vivarium/test-support/processes";
import { type Attack, connectFrame, frame, http, times } from "./attacker.ts";
import { expectOk, GOOD_BYTES, LARGE_BYTES, LARGE_NODE } from "./well-behaved-clients.ts";

/** A znode with a very long path, so that every watch event for it is large. */
const LONG_NODE = `/abuse/events/${"e".repeat(100_000)}`;
const DEEP_LEVELS = 400;
const deepNode = (levels: number): string => `/abuse${"/a".repeat(levels)}`;
const DEEP_BYTES = 65_536;

/** Creates the znodes that the attacks and the well-behaved clients use. */
export async function createAttackedNodes(client: CheckingClient): Promise<void> {
  const requests = [
    ...["/abuse", "/abuse/events", LONG_NODE].map((path) => create(path)),
    ...times(DEEP_LEVELS - 1, (level) => create(deepNode(level + 1))),
    create(deepNode(DEEP_LEVELS), { data: new Uint8Array(DEEP_BYTES) }),
    create(LARGE_NODE, { data: new Uint8Array(LARGE_BYTES) }),
    create("/good", { data: new Uint8Array(GOOD_BYTES) }),
  ];
  await Promise.all(requests.map((request) => expectOk(client, request)));
}

let serial = 0;

/** The frames are built once, so that attacking costs the test less than it costs the server. */
export function memoryAttacks(): Attack[] {
  const overwrite = frame(setData(LARGE_NODE, new Uint8Array(LARGE_BYTES)));
  const read = frame(getData(LARGE_NODE));
  const watchEvents = frame(addWatch("/abuse/events", AddWatchMode.PERSISTENT_RECURSIVE));
  const touch = frame(setData(LONG_NODE, ""));
  const longRead = frame(exists(LONG_NODE));
  const watches = times(12, (set) => frame(watchAll(times(900, (i) => `/${set}-${i}-${"w".repeat(1000)}`))));
  const hugeAuth = frame(auth("digest", `user:${"p".repeat(1_000_000)}`));
  const largeAuth = frame(auth("digest", `${"u".repeat(60_000)}:${"p".repeat(60_000)}`));
  const deepWrite = frame(setData(deepNode(DEEP_LEVELS), new Uint8Array(DEEP_BYTES).fill(1)));
  return [
    {
      name: "unread watch events",
      holdMs: 2000,
      sharesAddress: true,
      async round(attacker) {
        times(12, () => attacker.session(watchEvents));
        await sleep(500);
        attacker.session(...times(300, () => touch)).resume();
      },
    },
    { name: "unread replies", holdMs: 3000, round: (a) => times(25, () => a.session(...times(20, () => read))) },
    {
      name: "reads queued behind a write",
      holdMs: 4000,
      round: (a) => times(8, () => a.session(touch, ...times(30, () => read), longRead)),
    },
    { name: "partial frames", holdMs: 3000, round: (a) => times(50, () => a.session(overwrite.subarray(0, -1))) },
    { name: "watches", holdMs: 4000, round: (a) => times(2, () => a.session(...watches).resume()) },
    { name: "same-size overwrites", holdMs: 1000, round: (a) => a.session(...times(15, () => overwrite)).resume() },
    { name: "auth packets of 1 MB", holdMs: 500, round: (a) => a.session(hugeAuth, hugeAuth).resume() },
    {
      name: "repeated auth packets",
      holdMs: 3000,
      sharesAddress: true,
      round: (a) => times(5, () => a.session(...times(30, () => largeAuth)).resume()),
    },
    {
      name: "wrong session passwords",
      holdMs: 500,
      round: (a) => times(40, () => a.send(a.target.port, connectFrame(BigInt(++serial))).resume()),
    },
    {
      name: "event streams",
      holdMs: 5000,
      async round(attacker) {
        const stream = (level: number) => http("GET", `/v1/events${deepNode(level + 1)}?recursive=true`);
        times(DEEP_LEVELS, (level) => attacker.send(attacker.target.gatewayPort, stream(level)));
        await sleep(1000);
        attacker.session(...times(8, () => deepWrite)).resume();
      },
    },
    {
      name: "unread admin responses",
      holdMs: 5000,
      round: (a) => times(10, () => a.send(a.target.adminPort, http("GET", "/commands/watches"))),
    },
    {
      name: "digest logins with unique users",
      holdMs: 3000,
      round: (a) =>
        times(50, () => {
          const headers = [`Authorization: Basic ${btoa(`user${++serial}:password`)}`];
          return a.send(a.target.gatewayPort, http("GET", "/v1/nodes/abuse", { headers })).resume();
        }),
    },
    {
      name: "sign-ins",
      holdMs: 400,
      round: (a) =>
        times(10, () => {
          const headers = ["Content-Type: application/json"];
          const body = JSON.stringify({ user: `user${++serial}`, password: "password" });
          return a.send(a.target.gatewayPort, http("POST", "/v1/sign-in", { headers, body })).resume();
        }),
    },
  ];
}
