/** What servers and clients get of a machine keeps the contracts that the ports of Node.js keep. */
import { clockContract, diskContract, networkContract } from "@vivarium/test-support";
import { Machine } from "./machine.ts";
import { World } from "./world.ts";

function start() {
  const world = new World(1);
  const machine = new Machine(world, { name: "m", address: "10.0.0.1", clockRate: 1 });
  machine.boot();
  /** Lets the world go on until the promise settles. */
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    const tell = (): void => {
      isSettled = true;
    };
    promise.then(tell, tell);
    await world.loop.run(() => isSettled);
    return promise;
  };
  return { world, machine, settle };
}

clockContract("a machine's clock", () => {
  const { world, machine } = start();
  const pass = async (ms: number): Promise<void> => {
    const untilMs = world.loop.nowMs + ms;
    world.loop.schedule(untilMs, null, () => undefined);
    await world.loop.run(() => world.loop.nowMs >= untilMs);
  };
  return { clock: machine.clock, pass };
});

for (const lendsInput of [false, true]) {
  networkContract(`a machine's network${lendsInput ? " that lends its input" : ""}`, () => {
    const { machine, settle } = start();
    return { network: machine.network, host: machine.address, lendsInput, settle };
  });
}

diskContract("a machine's disk", () => {
  const { machine, settle } = start();
  return { disk: machine.disk, directory: "/", settle };
});
