import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatServerLine, type Member, Role, type VersionedMembership } from "@vivarium/core/protocol";
import { freePort, ServerProcess } from "../server-process.ts";
import type { Settings } from "./ensemble-processes.ts";

/** A server's client, quorum and election ports. */
export interface Doors {
  readonly client: number;
  readonly quorum: number;
  readonly election: number;
}

export interface ChangingMember {
  readonly id: number;
  readonly doors: readonly [Doors, Doors];
  readonly home: string;
  readonly dataDir: string;
  process: ServerProcess | null;
}

const STALL = new URL("./stall-membership-file.js", import.meta.url);
const SIZE = 5;
const FIRST = 3;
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
export class ChangingMembers {
  readonly all: readonly ChangingMember[];

  private constructor(all: readonly ChangingMember[]) {
    this.all = all;
  }

  /** Creates the server directories under `home`, without starting any server. */
  static async create(home: string): Promise<ChangingMembers> {
    const all: ChangingMember[] = [];
    const ports = new Set<number>();
    while (ports.size < SIZE * 6) ports.add(await freePort());
    const free = [...ports];
    const doors = (): Doors => ({ client: free.pop() ?? 0, quorum: free.pop() ?? 0, election: free.pop() ?? 0 });
    for (let id = 1; id <= SIZE; id++) {
      const own = join(home, `server-${id}`);
      all.push({ id, doors: [doors(), doors()], home: own, dataDir: join(own, "data"), process: null });
    }
    const members = new ChangingMembers(all);
    const first = all.slice(0, FIRST).map((member) => lineOf(member));
    for (const member of all) members.empty(member, first);
    return members;
  }

  get running(): readonly ChangingMember[] {
    return this.all.filter(({ process }) => process !== null);
  }

  /** Both client ports of every server. A running server listens on one of its two. */
  get clientPorts(): readonly number[] {
    return this.all.flatMap(clientPorts);
  }

  of(id: number): ChangingMember {
    const member = this.all.find((one) => one.id === id);
    if (member === undefined) throw new Error(`there is no server ${id}`);
    return member;
  }

  /** Wipes a server's data and writes a zoo.cfg in which it is one of `others`, or is ready to join them. */
  empty(member: ChangingMember, others: VersionedMembership["members"]): void {
    const { home, dataDir, id, doors } = member;
    rmSync(home, { recursive: true, force: true });
    mkdirSync(dataDir, { recursive: true });
    writeFileSync(join(dataDir, "myid"), `${id}\n`);
    const isFirst = others.some((other) => other.id === id);
    const lines = isFirst ? others : [...others, lineOf(member, { role: Role.observer, doors: doors[0] })];
    const servers = lines.map((line) => `server.${line.id}=${formatServerLine(line)}`);
    writeFileSync(join(home, "zoo.cfg"), `${[...SETTINGS, `dataDir=${dataDir}`, ...servers].join("\n")}\n`);
  }

  start(member: ChangingMember, settings: Settings): void {
    const port = member.doors[0].client;
    member.process = new ServerProcess({ port, configFile: join(member.home, "zoo.cfg"), settings, preload: STALL });
  }

  /** Prevents the server from persisting a proposed membership until the returned function is called. */
  stall({ home }: ChangingMember): () => void {
    const flag = join(home, "zoo.cfg.dynamic.next.stalled");
    writeFileSync(flag, "");
    return () => rmSync(flag);
  }

  /** Kills the server with SIGKILL. */
  async kill(member: ChangingMember): Promise<void> {
    const { process } = member;
    member.process = null;
    await process?.kill();
  }

  get lastWords(): string {
    return this.all.map(({ id, process }) => `server ${id}:\n${process?.output.slice(-3000) ?? "is down"}`).join("\n");
  }
}

export function clientPorts({ doors }: ChangingMember): number[] {
  return doors.map(({ client }) => client);
}

/** Returns the server's entry in the membership. */
export function lineOf(
  { id, doors: [first] }: Pick<ChangingMember, "id" | "doors">,
  { role = Role.participant, doors = first }: { role?: Role; doors?: Doors } = {},
): Member {
  const addresses = [{ host: HOST, quorumPort: doors.quorum, electionPort: doors.election }];
  return { id, role, addresses, client: { host: HOST, port: doors.client } };
}
