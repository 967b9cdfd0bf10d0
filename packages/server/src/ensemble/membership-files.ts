/**
 * The files of a membership that changes, all beside zoo.cfg, as Apache's servers write and read them.
 *
 *   zoo.cfg.dynamic.next       what is proposed, from before this server's log has it until it is known what became of it
 *   zoo.cfg.dynamic.VERSION    what is in force; zoo.cfg names the newest, and the older ones stay
 *   zoo.cfg.bak                zoo.cfg as somebody wrote it, with the server lines, also those of a dynamic file of their own
 *   zoo.cfg.unlisted           this server's own line, from when the membership in force last had none; ours only
 *
 * @see fact sheet "disk-format", section 6.1; QuorumPeer.setQuorumVerifier
 */
import { resolve } from "node:path";
import type { Member, VersionedMembership } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { dynamicFileText, type ServerConfig, withDynamicFile } from "../config/index.ts";
import { readSmallFile, writeFileAtomically } from "../storage/index.ts";

/** Null for a server whose members do not change, or that has no zoo.cfg. */
export function membershipFiles(config: ServerConfig, disk: Disk): MembershipFiles | null {
  const { file, reconfigEnabled, given, membership } = config;
  if (file === undefined || !reconfigEnabled) return null;
  const inDynamicFile = given.has("dynamicConfigFile") ? dynamicFileText(membership) : "";
  return new MembershipFiles(disk, { file, byHand: membership.version === 0 ? { inDynamicFile } : null });
}

/** A membership that no server has written yet. */
interface ByHand {
  /** Its lines, if zoo.cfg names another file for them. */
  readonly inDynamicFile: string;
}

export class MembershipFiles {
  readonly #disk: Disk;
  /** The path of zoo.cfg. */
  readonly #config: string;
  readonly #byHand: ByHand | null;

  constructor(disk: Disk, { file, byHand }: { file: string; byHand: ByHand | null }) {
    this.#disk = disk;
    this.#config = file;
    this.#byHand = byHand;
  }

  get #next(): string {
    return `${this.#config}.dynamic.next`;
  }

  /** What somebody wrote by hand is kept, before the first change moves the servers out of it. */
  async backUp(): Promise<void> {
    if (this.#byHand === null) return;
    const text = await readSmallFile(this.#disk, this.#config);
    if (text === null) return;
    const lines = bytesOf(this.#byHand.inDynamicFile);
    const kept = lines === "" ? text : `${text}\n${lines}\n`;
    await writeFileAtomically(this.#disk, `${this.#config}.bak`, kept, { like: this.#config });
  }

  async storeNext(membership: VersionedMembership): Promise<void> {
    await writeFileAtomically(this.#disk, this.#next, bytesOf(dynamicFileText(membership, { withVersion: true })));
  }

  async removeNext(): Promise<void> {
    if ((await this.#disk.stat(this.#next)) !== null) await this.#disk.unlink(this.#next);
  }

  async storeInForce(membership: VersionedMembership, self: Member): Promise<void> {
    const listed = membership.members.find(({ id }) => id === self.id);
    if (listed === undefined) {
      const line = dynamicFileText({ members: [self], groups: new Map(), weights: new Map(), version: 0 });
      await writeFileAtomically(this.#disk, `${this.#config}.unlisted`, bytesOf(line));
    }
    const path = `${this.#config}.dynamic.${membership.version.toString(16)}`;
    await writeFileAtomically(this.#disk, path, bytesOf(dynamicFileText(membership)));
    const text = (await readSmallFile(this.#disk, this.#config)) ?? "";
    const ownsClientPort = listed?.client !== undefined;
    await writeFileAtomically(
      this.#disk,
      this.#config,
      withDynamicFile(text, bytesOf(resolve(path)), { ownsClientPort }),
    );
  }
}

/** Text as UTF-8, of which each character is a byte. */
function bytesOf(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}
