/**
 * No two memberships decide at once.
 *
 * - A version means the same members to everybody.
 * - Once a membership is in force anywhere, nothing later is committed that a quorum of it does not have.
 * - When all is well again, everybody goes by the last one.
 *
 * Quorums are counted here anew, and not by the servers' code.
 */
import { parseMembership, Role, type VersionedMembership, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { type Report, violation } from "./violation.ts";

const RULE = "one membership decides";

export class Memberships {
  readonly #report: Report;
  readonly #texts = new Map<Zxid, string>();
  #last: VersionedMembership | null = null;

  constructor(report: Report) {
    this.#report = report;
  }

  /** A server goes by this text from now on. */
  inForce(server: string, text: string): void {
    const membership = parseMembership(text);
    if ("problem" in membership) return this.#broken(server, `${server} goes by nonsense: ${text}`);
    const { version } = membership;
    const known = this.#texts.get(version) ?? text;
    if (known !== text) this.#broken(server, `${server} goes by ${text}, which to others is ${known}`);
    this.#texts.set(version, known);
    if (version > (this.#last?.version ?? -1)) this.#last = membership;
  }

  /** @param holders ids of the servers that have got as far as this transaction */
  committed(server: string, zxid: Zxid, holders: readonly number[]): void {
    const last = this.#last;
    if (last === null || zxid < last.version || isQuorum(last, holders)) return;
    const what = `0x${zxidHex(zxid)} is committed with servers ${holders.join()}`;
    this.#broken(server, `${what}, which are no quorum of version ${zxidHex(last.version)}`);
  }

  /** What a server goes by that has long been in step. */
  settled(server: string, text: string): void {
    const last = this.#texts.get(this.#last?.version ?? -1) ?? text;
    if (text !== last) this.#broken(server, `in the end ${server} goes by ${text}, and others by ${last}`);
  }

  #broken(server: string, what: string): void {
    this.#report(violation(RULE, what.replaceAll("\n", " "), server));
  }
}

/** Most of the groups, each by most of its weight; without groups all voters are one. */
function isQuorum({ members, groups, weights }: VersionedMembership, holders: readonly number[]): boolean {
  const voters = members.filter(({ role }) => role === Role.participant).map(({ id }) => id);
  const weigh = (ids: readonly number[]): number =>
    ids.reduce((sum, id) => sum + (voters.includes(id) ? (weights.get(id) ?? 1) : 0), 0);
  const deciding = (groups.size === 0 ? [voters] : [...groups.values()]).filter((ids) => weigh(ids) > 0);
  const agreeing = deciding.filter((ids) => 2 * weigh(ids.filter((id) => holders.includes(id))) > weigh(ids));
  return 2 * agreeing.length > deciding.length;
}
