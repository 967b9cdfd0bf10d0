/** The servers of a play, and what stands in their zoo.cfg. */
import { Leaders } from "../checkers/leaders.ts";
import type { Truth } from "../checkers/truth.ts";
import { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, serverAddress } from "../ensemble/zoo-cfg.ts";
import type { World } from "../world/world.ts";
import type { Rules } from "./scenario.ts";

export interface StageOptions {
  readonly rules: Rules;
  /** Those that vote. Default 3. */
  readonly servers?: number;
  /** Default 0. */
  readonly observers?: number;
  /** More lines for the zoo.cfg of a server. */
  readonly config?: (id: number) => readonly string[];
  /** How a server's address is written in the zoo.cfg of another, or in its own. */
  readonly hostOf?: (id: number, inConfigOf: number) => string;
}

/** How long somebody needs to start a server again that has ended by itself. */
const RESTART_MS = 1000;

/** All of them are down. */
export function castServers(world: World, truth: Truth, options: StageOptions): ServerNode[] {
  const { rules, servers = 3, observers = 0, config = () => [], hostOf = serverAddress } = options;
  const leaders = new Leaders(truth.report);
  const ids = Array.from({ length: servers + observers }, (_, index) => index + 1);
  const isObserver = (id: number): boolean => id > servers;
  return ids.map(
    (id) =>
      new ServerNode({
        world,
        truth,
        leaders,
        id,
        address: serverAddress(id),
        clockRate: 1,
        configText: [
          ...settingsOf(id),
          ...membership(ids, isObserver, (other) => hostOf(other, id)),
          ...config(id),
        ].join("\n"),
        rules,
        isAlone: servers === 1,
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
