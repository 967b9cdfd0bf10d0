/**
 * Runs the clients of the `failover` suites. Each library has one process for all its clients.
 *
 * A process gets the connect string, and an argument `NAME,SERVER,SESSION_TIMEOUT_MS,WRITE_INTERVAL_MS` for each client.
 * The client starts on that server, and leads an election of its own. Unless the interval is 0, it then writes, and waits
 * for the interval after each success or failure. The process prints `NAME EVENT UNIX_TIME_MS` for each event of
 * client-outcome.ts, and exits at the end of its input.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { ClientEvent, ClientEventType } from "./client-outcome.ts";
import { HOST } from "./server-probes.ts";
import type { ClientLibrary, RunningServer, Target } from "./target.ts";

const LIBRARIES: readonly ClientLibrary[] = ["curator", "kazoo", "vivarium"];
const SESSION_TIMEOUTS_MS = [6000, 30_000];
const WRITE_INTERVAL_MS = 100;
/** Two idle clients and two writers, for each library, server and session timeout. */
const WRITES = [false, false, true, true];

export interface IncidentClient {
  readonly name: string;
  readonly library: ClientLibrary;
  /** The server to which the client is connected before the incident. */
  readonly server: RunningServer;
  readonly sessionTimeoutMs: number;
  readonly isWriter: boolean;
  readonly events: ClientEvent[];
}

const addressOf = ({ port }: RunningServer) => `${HOST}:${port}`;

export class IncidentClients {
  readonly all: readonly IncidentClient[];
  readonly #servers: readonly RunningServer[];
  readonly #processes: { library: ClientLibrary; child: ChildProcess }[] = [];

  constructor(servers: readonly RunningServer[]) {
    this.#servers = servers;
    this.all = LIBRARIES.flatMap((library) =>
      servers.flatMap((server) =>
        SESSION_TIMEOUTS_MS.flatMap((sessionTimeoutMs) =>
          WRITES.map((isWriter) => ({ library, server, sessionTimeoutMs, isWriter })),
        ),
      ),
    ).map((client, index) => ({ ...client, name: `${client.library}-${index}`, events: [] }));
  }

  /** Starts the processes, without waiting until the clients are ready. */
  async start(target: Target): Promise<void> {
    for (const library of LIBRARIES) {
      const clients = this.all.filter((client) => client.library === library);
      const clientArgs = clients.map(({ name, server, sessionTimeoutMs, isWriter }) =>
        [name, addressOf(server), sessionTimeoutMs, isWriter ? WRITE_INTERVAL_MS : 0].join(","),
      );
      const [file, ...args] = await target.incidentClients(library);
      const hosts = this.#servers.map(addressOf).join(",");
      const child = spawn(file, [...args, hosts, ...clientArgs], { stdio: ["pipe", "pipe", "inherit"] });
      this.#processes.push({ library, child });
      createInterface(child.stdout).on("line", (line) => {
        const [name, type, atMs] = line.split(" ");
        const event = { type: type as ClientEventType, atMs: Number(atMs) };
        clients.find((client) => client.name === name)?.events.push(event);
      });
    }
  }

  /** @throws Error if a process has exited. Its silent clients would otherwise count as undisturbed. */
  checkRunning(): void {
    for (const { library, child } of this.#processes) {
      const status = child.exitCode ?? child.signalCode;
      if (status !== null) throw new Error(`the process of the ${library} clients exited with ${status}`);
    }
  }

  stop(): void {
    for (const { child } of this.#processes) child.kill("SIGKILL");
  }
}
