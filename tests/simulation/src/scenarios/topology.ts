/** The servers of a scenario and their configuration. */

import type { CommittedHistory } from "../checkers/committed-history.ts";
import { LeaderChecker } from "../checkers/leaders.ts";
import { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, serverAddress, serverName } from "../ensemble/zoo-cfg.ts";
import type { Simulation } from "../environment/simulation.ts";

export interface SimulatedClusterOptions {
  /** The number of voters. Default 3. */
  readonly servers?: number;
  /** The number of observers. Default: 0. */
  readonly observers?: number;
  /** More lines for the zoo.cfg of a server. */
  readonly config?: (id: number) => readonly string[];
  /** The host name of server `id` in the zoo.cfg of server `inConfigOf`: an address or its `serverName`. */
  readonly hostOf?: (id: number, inConfigOf: number) => string;
}

/** How long the supervisor waits before it restarts a server that has exited. */
const RESTART_MS = 1000;

/** Creates the servers without starting them. */
export function createServers(
  sim: Simulation,
  committedHistory: CommittedHistory,
  options: SimulatedClusterOptions,
): ServerNode[] {
  const { servers = 3, observers = 0, config = () => [], hostOf = serverAddress } = options;
  const leaders = new LeaderChecker(committedHistory.report);
  const ids = Array.from({ length: servers + observers }, (_, index) => index + 1);
  const isObserver = (id: number): boolean => id > servers;
  for (const id of ids) sim.network.names.set(serverName(id), serverAddress(id));
  return ids.map(
    (id) =>
      new ServerNode({
        sim,
        committedHistory,
        leaders,
        id,
        address: serverAddress(id),
        clockRate: 1,
        configText: [
          ...settingsOf(id),
          ...membership(ids, isObserver, (other) => hostOf(other, id)),
          ...config(id),
        ].join("\n"),
        restartMs: () => RESTART_MS,
      }),
  );
}

export function settingsOf(id: number): string[] {
  return [
    "dataDir=/data",
    `clientPort=${CLIENT_PORT}`,
    `clientPortAddress=${serverAddress(id)}`,
    "tickTime=200",
    "initLimit=10",
    "syncLimit=5",
    "maxSessionTimeout=600000",
    "snapCount=100000",
    "preAllocSize=0",
    "maxClientCnxns=0",
  ];
}

export function membership(
  ids: readonly number[],
  isObserver: (id: number) => boolean,
  hostOf: (id: number) => string = serverAddress,
): string[] {
  return ids.map((id) => `server.${id}=${hostOf(id)}:2888:3888${isObserver(id) ? ":observer" : ""}`);
}
