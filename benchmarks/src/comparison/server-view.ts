/** What Linux tells of a process, and what is true of a server from outside. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { NodeNetwork } from "@vivarium/core/runtime";
import { LoadSession, makeNode, type ServerProcessView } from "../../../packages/cli/dist/load-generator/index.js";

export const network = new NodeNetwork();
export const HOST = "127.0.0.1";
const START_DEADLINE_MS = 300_000;
/** Apache's server may forget a connection that came before it was ready. */
const SESSION_DEADLINE_MS = 200;
const RETRY_MS = 2;
/** A server collects garbage and ends what it still writes before its memory is looked at. */
const SETTLE_MS = 3000;
/** Clock ticks of /proc/PID/stat in a second: the same on all Linux systems that Node.js runs on. */
const TICKS_PER_SECOND = 100;

export const hostsOf = (...servers: readonly { port: number }[]) => servers.map(({ port }) => ({ host: HOST, port }));

function statusMegabytes(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1]) / 1024;
}

export const residentMegabytes = (pid: number): number => statusMegabytes(pid, "VmRSS");
/** The most that was ever resident. */
export const peakMegabytes = (pid: number): number => statusMegabytes(pid, "VmHWM");

export function cpuSeconds(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  // After the name in brackets, which may hold spaces: state is field 3, utime 14, stime 15.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** All that it has written so far, to files as to sockets. */
export function writtenBytes(pid: number): number {
  return Number(/^wchar: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

export const viewOf = (pid: number): ServerProcessView => ({
  residentMegabytes: () => residentMegabytes(pid),
  cpuSeconds: () => cpuSeconds(pid),
});

export const settle = () => new Promise((resolve) => setTimeout(resolve, SETTLE_MS));

/** What a server says it is: "leader", "follower"; undefined while it does not serve. */
export function modeOf(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    let text = "";
    const connection = network.connect({ host: HOST, port });
    connection.onConnect = () => connection.write(Buffer.from("srvr"));
    connection.onData = (chunk) => (text += Buffer.from(chunk).toString());
    connection.onClose = () => resolve(/^Mode: (\w+)/m.exec(text)?.[1]);
  });
}

/** Resolves when the server has given a session, and made a znode if one is asked for. */
export async function untilServing(port: number, znode?: string): Promise<void> {
  const deadline = performance.now() + START_DEADLINE_MS;
  for (;;) {
    try {
      const session = await LoadSession.open(network, { host: HOST, port }, { deadlineMs: SESSION_DEADLINE_MS });
      if (znode !== undefined) await makeNode(session, znode);
      session.drop();
      return;
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

/** What opens the admin server on a port that was free a moment ago, and its address. */
export async function adminSettings() {
  const probe = createServer().listen(0, HOST);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  return { url: `http://${HOST}:${port}`, settings: { "admin.enableServer": true, "admin.serverPort": port } };
}
