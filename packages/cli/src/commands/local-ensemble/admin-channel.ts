// Carries admin commands from the gateway of `vivarium ensemble` to a server process, over Node.js's IPC channel.
// Only the parent process can use that channel, so the server can trust the caller's address and certificate, as it does
// for a gateway in its own process. The server still authorizes each command by the caller's identity.

import type { ChildProcess } from "node:child_process";
import { errorMessage } from "@vivarium/core/base";
import type { GatewayOptions } from "@vivarium/gateway";

export type RunAdminCommand = Exclude<GatewayOptions["admin"], string | undefined>;
type AdminRequest = Parameters<RunAdminCommand>[0];
type AdminResponse = Awaited<ReturnType<RunAdminCommand>>;

interface RequestMessage {
  readonly id: number;
  readonly request: Omit<AdminRequest, "query"> & { readonly query: string };
}

interface ResponseMessage {
  readonly id: number;
  readonly response: AdminResponse;
}

const failure = (status: number, error: string): AdminResponse => ({ status, data: { error } });
const NO_SERVER = failure(503, "no server with an admin port is serving; try again when the ensemble has a leader");

/** In a server process, runs the commands that the parent process sends. Does nothing without an IPC channel. */
export function serveParentProcess(run: RunAdminCommand | undefined): void {
  if (process.channel === undefined) return;
  process.on("message", async ({ id, request }: RequestMessage) => {
    let response = NO_SERVER;
    try {
      if (run !== undefined) response = await run({ ...request, query: new URLSearchParams(request.query) });
    } catch (error) {
      response = failure(500, errorMessage(error));
    }
    // Sending fails only if the parent has exited, and then this server is stopping too.
    process.send?.({ id, response } satisfies ResponseMessage, undefined, {}, () => {});
  });
  process.channel.unref();
}

/** Returns a function that runs admin commands in a server process. If the process exits, they fail with status 503. */
export function adminCommandsOf(child: ChildProcess): RunAdminCommand {
  const pending = new Map<number, (response: AdminResponse) => void>();
  let lastId = 0;
  const settle = ({ id, response }: ResponseMessage) => {
    pending.get(id)?.(response);
    pending.delete(id);
  };
  child.on("message", settle).once("disconnect", () => {
    for (const id of pending.keys()) settle({ id, response: NO_SERVER });
  });
  return (request) =>
    new Promise((resolve) => {
      const id = ++lastId;
      pending.set(id, resolve);
      child.send({ id, request: { ...request, query: String(request.query) } } satisfies RequestMessage, (error) => {
        if (error !== null) settle({ id, response: NO_SERVER });
      });
    });
}

/** Runs a command on the first server that confirms that it is serving. A paused or starting server is skipped. */
export async function runOnAnyServer(
  servers: readonly RunAdminCommand[],
  request: AdminRequest,
): Promise<AdminResponse> {
  const probes = servers.map(async (run) => {
    const { data } = await run({ ...request, name: "ruok", method: "GET" });
    if (data?.["error"] !== undefined) throw new Error("the server is not serving");
    return run;
  });
  return Promise.any(probes).then(
    (run) => run(request),
    () => NO_SERVER,
  );
}
