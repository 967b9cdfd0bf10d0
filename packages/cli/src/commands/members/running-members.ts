import { connect, type Socket } from "node:net";
import { viewMembers } from "@vivarium/client/internal";
import { formatHostAndPort, type HostAndPort, type Member } from "@vivarium/core/protocol";
import { connectSocket } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";

/** The timeout for checking whether another member is running. */
const PROBE_TIMEOUT_MS = 3000;
/**
 * A server waits for the caller's first message. A proxy, as in a service mesh or for a published container port, also
 * accepts connections while no server runs behind it, but closes them within this time.
 */
const PROXY_CLOSE_MS = 1000;

/** The members that are not known to be stopped. */
export interface RunningMembers {
  /** A description of each member that is running. */
  readonly running: readonly string[];
  /** The IDs of the members that could be running, because their host neither accepted nor refused a connection. */
  readonly unreachable: readonly number[];
}

/**
 * Finds those of `members` that are running. It needs no credentials: a member without a plaintext client port is
 * detected by its election port.
 *
 * @param config a member whose line has no client port is assumed to use this server's
 */
export async function findRunningMembers(
  members: readonly Member[],
  config: Pick<ServerConfig, "clientPort" | "secureClientPort">,
): Promise<RunningMembers> {
  const probed = members.filter(({ client }) => client !== undefined || config.clientPort !== undefined);
  const hosts = `localhost:${config.clientPort ?? config.secureClientPort}`;
  const [views, electionPorts] = await Promise.all([
    viewMembers(probed, { hosts, timeoutMs: PROBE_TIMEOUT_MS }),
    Promise.all(members.map(probeElectionPorts)),
  ]);
  const running: string[] = [];
  const unreachable: number[] = [];
  for (const [index, { id }] of members.entries()) {
    const view = views.find((server) => server.id === id && server.responseTimeMs !== null);
    const ports = electionPorts[index] ?? [];
    const open = ports.find(({ state }) => state === "open");
    if (view !== undefined) running.push(`server ${id} at ${view.client} (${view.state})`);
    else if (open !== undefined) running.push(`server ${id} at ${formatHostAndPort(open)} (its election port is open)`);
    else if (ports.every(({ state }) => state === "unreachable")) unreachable.push(id);
  }
  return { running, unreachable };
}

function probeElectionPorts({ addresses }: Member) {
  return Promise.all(
    addresses.map(async ({ host, electionPort: port }) => ({ host, port, state: await probePort({ host, port }) })),
  );
}

type PortState = "open" | "closed" | "unreachable";

/** Finds out whether a server listens at an address, without sending anything. */
export function probePort({ host, port }: HostAndPort): Promise<PortState> {
  const connecting = connectSocket((attempt) => connect({ host, port, ...attempt }), PROBE_TIMEOUT_MS);
  return connecting.then(stateOfConnected, stateAfterError);
}

function stateAfterError({ code }: NodeJS.ErrnoException): PortState {
  return code === "ECONNREFUSED" || code === "ECONNRESET" ? "closed" : "unreachable";
}

function stateOfConnected(socket: Socket): Promise<PortState> {
  return new Promise((resolve) => {
    const finish = (state: PortState): void => {
      resolve(state);
      socket.destroy();
    };
    socket.setTimeout(PROXY_CLOSE_MS);
    // After a pause of this process, timers run before socket events. A close that has arrived must win.
    socket.on("timeout", () => setImmediate(finish, "open"));
    socket.on("data", () => finish("open"));
    socket.on("error", (error) => finish(stateAfterError(error)));
    socket.on("end", () => finish("closed"));
  });
}
