// A peer must not time out because this server was too busy to read its packets.
import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { MachineDriver } from "./machine-driver.ts";

test("input that has already arrived is processed before an expired deadline", () => {
  const clock = new VirtualClock();
  const outputs: string[] = [];
  const machine = {
    deadlineMs: 10,
    step(input: string, nowMs: number): string[] {
      if (input === "packet") machine.deadlineMs = nowMs + 10;
      else machine.deadlineMs = Number.POSITIVE_INFINITY;
      return [`${input} at ${nowMs}`];
    },
  };
  const driver = new MachineDriver<string, string>({
    machine,
    clock,
    tick: "tick",
    perform: (output) => void outputs.push(output),
  });
  driver.input("packet");
  // After a long synchronous step, the event loop runs timers before it reads the sockets.
  clock.setTimer(10, () => driver.input("packet"));
  return clock.run(100).then(() => assert.deepEqual(outputs, ["packet at 0", "packet at 10", "tick at 20"]));
});

test("input that arrives during a long step between the timer and the tick is processed first", async () => {
  const clock = new VirtualClock();
  const outputs: string[] = [];
  const machine = {
    deadlineMs: 10,
    step(input: string): string[] {
      if (input === "tick") machine.deadlineMs = Number.POSITIVE_INFINITY;
      return [input];
    },
  };
  const perform = (output: string): void => void outputs.push(output);
  const driver = new MachineDriver<string, string>({ machine, clock, tick: "tick", perform });
  driver.input("start");
  clock.setTimer(10, () => {
    driver.interrupt("heartbeat", "transaction");
    clock.defer(() => driver.input("packet"));
  });
  await clock.run(100);
  assert.deepEqual(outputs, ["start", "heartbeat", "packet", "tick"]);
});

test("long reads, which a client can repeat forever, do not postpone a tick", async () => {
  const clock = new VirtualClock();
  const outputs: string[] = [];
  const machine = {
    deadlineMs: 10,
    step(input: string): string[] {
      if (input === "tick") machine.deadlineMs = Number.POSITIVE_INFINITY;
      return [input];
    },
  };
  const perform = (output: string): void => void outputs.push(output);
  const driver = new MachineDriver<string, string>({ machine, clock, tick: "tick", perform });
  driver.input("start");
  clock.setTimer(10, () => {
    driver.interrupt("heartbeat", "read");
    clock.defer(() => driver.input("next read"));
  });
  await clock.run(100);
  assert.deepEqual(outputs, ["start", "heartbeat", "tick", "next read"]);
});

test("an input that has to wait is copied, and one that is processed at once is not", () => {
  const borrowed = Uint8Array.of(1);
  const outputs: { value: number | undefined; isCopy: boolean }[] = [];
  const driver: MachineDriver<Uint8Array, Uint8Array> = new MachineDriver<Uint8Array, Uint8Array>({
    machine: { deadlineMs: Number.POSITIVE_INFINITY, step: (input) => [input] },
    clock: new VirtualClock(),
    tick: new Uint8Array(0),
    copyInput: (input) => input.slice(),
    perform: (output) => {
      outputs.push({ value: output[0], isCopy: output !== borrowed });
      if (outputs.length > 1) return;
      driver.input(borrowed.fill(2));
      borrowed.fill(3);
    },
  });
  driver.input(borrowed);
  assert.deepEqual(outputs, [
    { value: 1, isCopy: false },
    { value: 2, isCopy: true },
  ]);
});

test("an interrupt overtakes queued inputs and waiting outputs, and a stopped driver ignores it", () => {
  const outputs: string[] = [];
  const driver: MachineDriver<string, string> = new MachineDriver<string, string>({
    machine: { deadlineMs: Number.POSITIVE_INFINITY, step: (input) => input.split(",") },
    clock: new VirtualClock(),
    tick: "tick",
    perform: (output) => {
      outputs.push(output);
      if (output !== "long") return;
      driver.input("queued");
      driver.interrupt("heartbeat", "transaction");
    },
  });
  driver.input("long,waiting");
  driver.stop();
  driver.interrupt("late", "transaction");
  assert.deepEqual(outputs, ["long", "heartbeat", "waiting", "queued"]);
});
