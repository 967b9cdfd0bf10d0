import { randomBytes } from "node:crypto";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, sep } from "node:path";
import type { EnsembleMember } from "@vivarium/client";
import { digestId } from "@vivarium/client/internal";
import { formatServerLine, Role } from "@vivarium/core/protocol";
import { FileMode, renameWithRetry } from "@vivarium/core/runtime";
import { loadConfig } from "@vivarium/server/internal/startup";
import { hasExitedWithin, serverPidFor } from "../service/server-process.ts";

const HOST = "127.0.0.1";
/** Offsets from a server's client port to its quorum and election ports. */
const QUORUM_OFFSET = 1000;
const ELECTION_OFFSET = 2000;
const USER = "super";
const EXIT_TIMEOUT_MS = 30_000;

/**
 * The files of `vivarium ensemble`. The supervising process polls them, so another process can add a server by creating
 * its directory, and stop it by creating its `left-N` file.
 *
 *   server-1/zoo.cfg, myid, ...    one directory per server
 *   left-4                         an empty file, while server 4 is being removed
 *   super-user                     the credentials for membership changes: "super:PASSWORD"
 */
export class EnsembleDirectory {
  readonly path: string;
  /** In the format of `vivarium member --auth-file`. */
  readonly superUserFile: string;

  constructor(path: string) {
    this.path = path;
    this.superUserFile = join(path, "super-user");
  }

  /** The zoo.cfg of each server, by its id. */
  async files(): Promise<Map<number, string>> {
    const { servers, leaving } = await this.#ids();
    return new Map(
      servers.filter((id) => !leaving.includes(id)).map((id) => [id, join(this.#directoryOf(id), "zoo.cfg")]),
    );
  }

  /** Returns the membership in the first server's configuration. Empty before the first start. */
  async members(): Promise<readonly EnsembleMember[]> {
    const [file] = (await this.files()).values();
    const credentials = await readFile(this.superUserFile).catch(() => null);
    if (file === undefined || credentials === null) return [];
    return (await loadConfig({ file })).config.membership.members;
  }

  /** Creates the files for the first start. Voters get the IDs 1 to `voters`, and observers the following ones. */
  async create(request: { voters: number; observers: number; port: number }): Promise<readonly EnsembleMember[]> {
    const { voters, observers, port } = request;
    const ids = Array.from({ length: voters + observers }, (_, index) => index + 1);
    const members = ids.map((id) => memberAt(id, port, id > voters ? Role.observer : Role.participant));
    // A leftover `left-N` would mark the new server N as removed.
    await this.finishRemovals();
    await mkdir(this.path, { recursive: true, mode: FileMode.directory });
    const password = randomBytes(12).toString("base64url");
    await writeFile(this.superUserFile, `${USER}:${password}\n`, { mode: FileMode.secretFile });
    for (const { id } of members) await this.#write(this.#directoryOf(id), id, members, digestId(USER, password));
    return members;
  }

  /** Creates the directory of a new server, which starts as an observer. */
  async join(members: readonly EnsembleMember[]): Promise<EnsembleMember> {
    const { servers, leaving } = await this.#ids();
    const id = Math.max(...members.map((member) => member.id), ...servers, ...leaving) + 1;
    const [user = "", password = ""] = (await readFile(this.superUserFile, "utf8")).trim().split(":");
    const newMember = memberAt(id, firstPortOf(members), Role.observer);
    // The server starts as soon as its directory appears, so write the files elsewhere and rename.
    const staged = join(this.path, `new-${id}`);
    await this.#write(staged, id, [...members, newMember], digestId(user, password));
    await renameWithRetry(staged, this.#directoryOf(id));
    return newMember;
  }

  /** Has a server stopped, and deletes its files once it has exited. It still writes to them while it shuts down. */
  async leave(id: number): Promise<void> {
    const pid = await serverPidFor(this.#directoryOf(id));
    await writeFile(join(this.path, `left-${id}`), "", { mode: FileMode.file });
    if (pid !== undefined) await hasExitedWithin(pid, EXIT_TIMEOUT_MS);
    await this.#delete(id);
  }

  /** Deletes the files that an interrupted `leave` has left behind. */
  async finishRemovals(): Promise<void> {
    for (const id of (await this.#ids()).leaving) await this.#delete(id);
  }

  async #delete(id: number): Promise<void> {
    await rm(this.#directoryOf(id), { recursive: true, force: true });
    await rm(join(this.path, `left-${id}`), { recursive: true, force: true });
  }

  /** Returns the IDs that have a directory, in ascending order, and those that are being removed. */
  async #ids(): Promise<{ servers: number[]; leaving: number[] }> {
    const names = await readdir(this.path).catch(() => []);
    const idsOf = (pattern: RegExp) => names.flatMap((name) => pattern.exec(name)?.[1] ?? []).map(Number);
    return { servers: idsOf(/^server-(\d+)$/).sort((a, b) => a - b), leaving: idsOf(/^left-(\d+)$/) };
  }

  #directoryOf(id: number): string {
    return join(this.path, `server-${id}`);
  }

  async #write(directory: string, id: number, members: readonly EnsembleMember[], superDigest: string): Promise<void> {
    const lines = [
      "tickTime=2000",
      "initLimit=10",
      "syncLimit=5",
      "fastFailover=true",
      // A backslash is an escape character in zoo.cfg.
      `dataDir=${this.#directoryOf(id).replaceAll(sep, "/")}`,
      "reconfigEnabled=true",
      "standaloneEnabled=false",
      "session.generateSecret=true",
      `DigestAuthenticationProvider.superDigest=${superDigest}`,
      ...members.map((member) => `server.${member.id}=${formatServerLine(member)}`),
    ];
    await mkdir(directory, { recursive: true, mode: FileMode.directory });
    await writeFile(join(directory, "myid"), `${id}\n`, { mode: FileMode.file });
    await writeFile(join(directory, "zoo.cfg"), `${lines.join("\n")}\n`, { mode: FileMode.secretFile });
  }
}

/** The client port of server 1, even if that server has been removed. */
export function firstPortOf([first]: readonly EnsembleMember[]): number {
  return first?.client === undefined ? 0 : first.client.port - first.id + 1;
}

function memberAt(id: number, firstPort: number, role: Role): EnsembleMember {
  const port = firstPort + id - 1;
  const address = { host: HOST, quorumPort: port + QUORUM_OFFSET, electionPort: port + ELECTION_OFFSET };
  return { id, role, addresses: [address], client: { host: HOST, port } };
}
