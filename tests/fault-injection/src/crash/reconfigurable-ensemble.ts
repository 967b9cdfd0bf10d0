import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatServerLine, type Member, Role, type VersionedMembership } from "@vivarium/core/protocol";
import type { Settings } from "../support/ensemble-processes.ts";
import { freePort, ServerProcess } from "../support/server-process.ts";

/** A server's client, quorum and election ports. */
export interface PortSet {
  readonly client: number;
  readonly quorum: number;
  readonly election: number;
}

export interface ReconfigurableServer {
  readonly id: number;
  readonly portSets: readonly [PortSet, PortSet];
  readonly directory: string;
  readonly dataDir: string;
  process: ServerProcess | null;
}

const STALL = new URL("./stall-membership-file.js", import.meta.url);
const SIZE = 5;
const INITIAL_MEMBER_COUNT = 3;
const HOST = "127.0.0.1";
const SETTINGS = [
  "tickTime=1000",
  "initLimit=20",
  "syncLimit=10",
  "4lw.commands.whitelist=*",
  "maxClientCnxns=0",
  "reconfigEnabled=true",
  "standaloneEnabled=false",
  "skipACL=yes",
  // On a heavily loaded machine, an outage can last longer than a typical session timeout.
  "minSessionTimeout=120000",
  "maxSessionTimeout=240000",
];

/**
 * Five `vivarium server` processes on loopback that join and leave one ensemble. Each rewrites its zoo.cfg when the
 * membership changes, and has two sets of ports between which it can be moved.
 *
 * Servers 1, 2 and 3 are the initial members. A removed server is wiped and restarted, so that it can be added again.
 */
export class ReconfigurableEnsemble {
  readonly all: readonly ReconfigurableServer[];

  private constructor(all: readonly ReconfigurableServer[]) {
    this.all = all;
  }

  /** Creates the server directories under `directory`, without starting any server. */
  static async create(directory: string): Promise<ReconfigurableEnsemble> {
    const all: ReconfigurableServer[] = [];
    const ports = new Set<number>();
    while (ports.size < SIZE * 6) ports.add(await freePort());
    const free = [...ports];
    const nextPorts = (): PortSet => ({ client: free.pop() ?? 0, quorum: free.pop() ?? 0, election: free.pop() ?? 0 });
    for (let id = 1; id <= SIZE; id++) {
      const serverDirectory = join(directory, `server-${id}`);
      all.push({
        id,
        portSets: [nextPorts(), nextPorts()],
        directory: serverDirectory,
        dataDir: join(serverDirectory, "data"),
        process: null,
      });
    }
    const members = new ReconfigurableEnsemble(all);
    const first = all.slice(0, INITIAL_MEMBER_COUNT).map((member) => memberEntryOf(member));
    for (const member of all) members.wipeDataDir(member, first);
    return members;
  }

  get running(): readonly ReconfigurableServer[] {
    return this.all.filter(({ process }) => process !== null);
  }

  /** Both client ports of every server. A running server listens on one of its two. */
  get clientPorts(): readonly number[] {
    return this.all.flatMap(clientPorts);
  }

  serverById(id: number): ReconfigurableServer {
    const member = this.all.find((server) => server.id === id);
    if (member === undefined) throw new Error(`there is no server ${id}`);
    return member;
  }

  /**
   * Wipes a server's data and writes a new zoo.cfg that lists `currentMembers`. A server that is not among them is
   * listed as an observer, so that it can join.
   */
  wipeDataDir(member: ReconfigurableServer, currentMembers: VersionedMembership["members"]): void {
    const { directory, dataDir, id, portSets } = member;
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(dataDir, { recursive: true });
    writeFileSync(join(dataDir, "myid"), `${id}\n`);
    const isMember = currentMembers.some((other) => other.id === id);
    const lines = isMember
      ? currentMembers
      : [...currentMembers, memberEntryOf(member, { role: Role.observer, ports: portSets[0] })];
    const servers = lines.map((line) => `server.${line.id}=${formatServerLine(line)}`);
    writeFileSync(join(directory, "zoo.cfg"), `${[...SETTINGS, `dataDir=${dataDir}`, ...servers].join("\n")}\n`);
  }

  start(member: ReconfigurableServer, settings: Settings): void {
    const port = member.portSets[0].client;
    member.process = new ServerProcess({
      port,
      configFile: join(member.directory, "zoo.cfg"),
      settings,
      preload: STALL,
    });
  }

  /** Prevents the server from persisting a proposed membership until the returned function is called. */
  stall({ directory }: ReconfigurableServer): () => void {
    const flag = join(directory, "zoo.cfg.dynamic.next.stalled");
    writeFileSync(flag, "");
    return () => rmSync(flag);
  }

  /** Kills the server with SIGKILL. */
  async kill(member: ReconfigurableServer): Promise<void> {
    const { process } = member;
    member.process = null;
    await process?.kill();
  }

  get logTail(): string {
    return this.all.map(({ id, process }) => `server ${id}:\n${process?.output.slice(-3000) ?? "is down"}`).join("\n");
  }
}

export function clientPorts({ portSets }: ReconfigurableServer): number[] {
  return portSets.map(({ client }) => client);
}

/** Returns the server's entry in the membership. */
export function memberEntryOf(
  { id, portSets: [first] }: Pick<ReconfigurableServer, "id" | "portSets">,
  { role = Role.participant, ports = first }: { role?: Role; ports?: PortSet } = {},
): Member {
  const addresses = [{ host: HOST, quorumPort: ports.quorum, electionPort: ports.election }];
  return { id, role, addresses, client: { host: HOST, port: ports.client } };
}
