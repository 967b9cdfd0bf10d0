import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fourLetterWord } from "./four-letter-word.ts";
import { freePort, type ServerOptions, ServerProcess } from "./server-process.ts";

export type Settings = Readonly<Record<string, string | number>>;

interface Member {
  readonly id: number;
  readonly port: number;
  /** The port on which it accepts learners. */
  readonly quorumPort: number;
  readonly electionPort: number;
  readonly dataDir: string;
  readonly configFile: string;
  process: ServerProcess | null;
}

const SIZE = 3;
const CONFIG = ["tickTime=2000", "initLimit=10", "syncLimit=5", "4lw.commands.whitelist=*", "maxClientCnxns=0"];
const LEADER_DEADLINE_MS = 20_000;

/** An ensemble of three `vivarium server` processes on loopback, each with a separate data directory. */
export class EnsembleProcesses {
  readonly members: readonly Member[];

  private constructor(members: readonly Member[]) {
    this.members = members;
  }

  /** Creates the server directories under `directory`, without starting any server. */
  static async create(directory: string): Promise<EnsembleProcesses> {
    const members: Member[] = [];
    const lines = [...CONFIG];
    for (let id = 1; id <= SIZE; id++) {
      const dataDir = join(directory, `server-${id}`);
      const [port, quorumPort, electionPort] = [await freePort(), await freePort(), await freePort()];
      const configFile = join(dataDir, "zoo.cfg");
      members.push({ id, port, quorumPort, electionPort, dataDir, configFile, process: null });
      lines.push(`server.${id}=127.0.0.1:${quorumPort}:${electionPort}`);
    }
    for (const { id, dataDir, configFile } of members) {
      mkdirSync(dataDir);
      writeFileSync(join(dataDir, "myid"), `${id}\n`);
      writeFileSync(configFile, `${lines.join("\n")}\n`);
    }
    return new EnsembleProcesses(members);
  }

  get running(): readonly Member[] {
    return this.members.filter(({ process }) => process !== null);
  }

  /** The most relevant part of each member's log, for failure messages. */
  get logTail(): string {
    return this.members.map(({ id, process }) => `server ${id}:\n${relevantOutput(process?.output ?? "")}`).join("\n");
  }

  start(member: Member, settings: Settings, options: Pick<ServerOptions, "openFiles" | "preload"> = {}): ServerProcess {
    const { dataDir, port, configFile } = member;
    member.process = new ServerProcess({ dataDir, port, configFile, settings, ...options });
    return member.process;
  }

  /** Kills the member with SIGKILL. */
  async kill(member: Member): Promise<void> {
    await member.process?.kill();
    member.process = null;
  }

  /**
   * Waits until a member reports that it is the leader.
   *
   * @throws Error if no leader is elected within the deadline.
   */
  async leader(): Promise<Member> {
    const deadline = performance.now() + LEADER_DEADLINE_MS;
    while (performance.now() < deadline) {
      for (const member of this.running) {
        const output = await fourLetterWord(member.port, "srvr").catch(() => "");
        if (output.includes("Mode: leader")) return member;
      }
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    throw new Error(`no leader was elected within ${LEADER_DEADLINE_MS} ms`);
  }
}

export type { Member };

/** Returns the output around the first error, or the end of the output if there is no error. */
function relevantOutput(output: string): string {
  const errorLine = output.indexOf(" ERROR ");
  return errorLine < 0 ? output.slice(-2000) : output.slice(Math.max(0, errorLine - 2000), errorLine + 500);
}
