/** Entry point of the worker thread that `Prober` starts. */
import { parentPort, workerData } from "node:worker_threads";
import { OpCode } from "@vivarium/core/protocol";
import { NodeNetwork } from "@vivarium/core/runtime";
import { bodies } from "./bodies.ts";
import { Histogram } from "./histogram.ts";
import type { ProbeReport, ProberTask } from "./prober.ts";
import { LoadSession } from "./session.ts";

const PAUSE_MS = 1;

const { address, path } = workerData as ProberTask;
const port = parentPort;
if (port === null) throw new Error("prober-main.ts must run as a worker thread; use Prober.start()");
const session = await LoadSession.open(new NodeNetwork(), address);
const body = bodies.read(path);
let pings = new Histogram();
let reads = new Histogram();
let sentMs = 0;
let waitsFor: "ping" | "read" | "nothing" = "nothing";

const elapsedUs = () => (performance.now() - sentMs) * 1000;
const read = () => {
  waitsFor = "read";
  sentMs = performance.now();
  session.send(OpCode.getData, body);
  session.flush();
};
const ping = () => {
  waitsFor = "ping";
  sentMs = performance.now();
  session.ping();
};
session.onPing = () => {
  pings.add(elapsedUs());
  read();
};
session.onReply = () => {
  reads.add(elapsedUs());
  waitsFor = "nothing";
  setTimeout(ping, PAUSE_MS);
};
session.onLost = (error) => {
  throw error;
};
port.on("message", () => {
  // Include the request that is still in flight, with its latency so far.
  const maxLatencyUs = (kind: "ping" | "read", { maxUs }: Histogram) =>
    Math.max(maxUs, waitsFor === kind ? elapsedUs() : 0);
  const probe: ProbeReport = {
    pings: pings.count,
    maxPingUs: maxLatencyUs("ping", pings),
    maxReadUs: maxLatencyUs("read", reads),
  };
  pings = new Histogram();
  reads = new Histogram();
  port.postMessage(probe);
});
ping();
port.postMessage({ pings: 0, maxPingUs: 0, maxReadUs: 0 } satisfies ProbeReport);
