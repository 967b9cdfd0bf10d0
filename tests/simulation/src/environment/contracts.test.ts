/** A simulated machine's clock, network and disk satisfy the same contracts as the Node.js implementations. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { clockContract, diskContract, networkContract } from "@vivarium/test-support";
import { Machine } from "./machine.ts";
import { Simulation } from "./simulation.ts";

function start() {
  const sim = new Simulation(1);
  const machine = new Machine(sim, { name: "m", address: "10.0.0.1", clockRate: 1 });
  machine.boot();
  /** Runs the simulation until the promise settles. */
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    const onSettled = (): void => {
      isSettled = true;
    };
    promise.then(onSettled, onSettled);
    await sim.loop.run(() => isSettled);
    return promise;
  };
  return { sim, machine, settle };
}

clockContract("a machine's clock", () => {
  const { sim, machine } = start();
  const advance = async (ms: number): Promise<void> => {
    const untilMs = sim.loop.nowMs + ms;
    sim.loop.schedule(untilMs, null, () => undefined);
    await sim.loop.run(() => sim.loop.nowMs >= untilMs);
  };
  return { clock: machine.clock, advance };
});

for (const zeroCopyReads of [false, true]) {
  networkContract(`a machine's network${zeroCopyReads ? " with zero-copy input" : ""}`, () => {
    const { machine, settle } = start();
    return { network: machine.network, host: machine.address, zeroCopyReads, settle };
  });
}

test("a machine's network delivers the original bytes of a Buffer that the sender reuses", async () => {
  const { machine, settle } = start();
  const address = { host: machine.address, port: 2181 };
  await settle(
    machine.network.listen(address, (sender) => {
      const bytes = Buffer.of(1);
      sender.write(bytes);
      assert.equal(sender.bufferedBytes, 0, "the sender may reuse the Buffer");
      bytes.fill(2);
    }),
  );
  const received = new Promise((resolve) => {
    machine.network.connect(address).onData = (bytes) => resolve([...bytes]);
  });
  assert.deepEqual(await settle(received), [1]);
});

diskContract("a machine's disk", () => {
  const { machine, settle } = start();
  return { disk: machine.disk, directory: "/", settle };
});
