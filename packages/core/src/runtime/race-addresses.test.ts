import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type AttemptOptions, raceAddresses } from "./race-addresses.ts";

/** Starts a race in which Node.js has given up the first address. The sockets never connect by themselves. */
function startRace() {
  const attempts: { socket: Socket; options: AttemptOptions }[] = [];
  const outcomes: unknown[] = [];
  const abort = raceAddresses({
    open(options) {
      const socket = new Socket();
      attempts.push({ socket, options });
      return socket;
    },
    onConnect: (socket) => outcomes.push(socket),
    onFail: (error) => outcomes.push(error),
  });
  attempts[0]?.socket.emit("connectionAttemptTimeout", "192.0.2.1", 2181, 4);
  const [first, second] = attempts;
  assert.ok(first !== undefined && second !== undefined);
  return { first: first.socket, second: second.socket, lookup: second.options.lookup, outcomes, abort };
}

test("an address that Node.js has given up can still connect after the other addresses have failed", async () => {
  const { first, second, lookup, outcomes } = startRace();
  const addresses = await new Promise((resolve) => lookup?.("zk1", { all: true }, (_, all) => resolve(all)));
  assert.deepEqual(addresses, [{ address: "192.0.2.1", family: 4 }]);
  first.destroy(new Error("no route"));
  await setImmediate();
  second.emit("connect");
  assert.ok(outcomes.length === 1 && outcomes[0] === second);
});

for (const [winner, loser] of [
  ["first", "second"],
  ["second", "first"],
] as const) {
  test(`if the ${winner} socket connects, the ${loser} is closed`, async () => {
    const race = startRace();
    race[winner].emit("connect");
    await setImmediate();
    assert.deepEqual([race[winner].destroyed, race[loser].destroyed, race.outcomes.length], [false, true, 1]);
  });
}

test("a race fails once, with the last error", async () => {
  const { first, second, outcomes } = startRace();
  const refused = new Error("refused");
  first.destroy(new Error("no route"));
  second.destroy(refused);
  await setImmediate();
  assert.deepEqual(outcomes, [refused]);
});

test("an abort closes every socket and reports its reason", async () => {
  const { first, second, outcomes, abort } = startRace();
  const reason = new Error("timed out");
  abort(reason);
  await setImmediate();
  assert.deepEqual([first.destroyed, second.destroyed, outcomes], [true, true, [reason]]);
});
