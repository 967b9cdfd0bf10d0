/** Who holds or waits: what each one wrote into its node, and what the server knows of it. */
import { hostname } from "node:os";
import process from "node:process";
import type { GetDataResult } from "@vivarium/client";
import { FOREVER, persistIfThere } from "@vivarium/client/internal";
import type { Line } from "./line.ts";
import { distance, type Member } from "./node-names.ts";

/** One who stands in a line, first those ahead. */
export interface Contender<Kind extends string = string> {
  readonly path: string;
  readonly kind: Kind;
  /** What it calls itself: host and process id unless it was told otherwise. */
  readonly holder: string;
  readonly sessionId: bigint;
  /** See `Handle.token`. */
  readonly token: number;
  /** When it came, by the server's clock. */
  readonly since: Date;
}

/** Readable, and enough to find the process. */
export const DEFAULT_HOLDER = `${hostname()}/${process.pid}`;

/** Everybody in the line, in order. Those that leave meanwhile are left out. */
export async function contendersOf<Kind extends string>(line: Line<Kind>): Promise<Contender<Kind>[]> {
  const members = (await line.members()).sort(distance);
  const found = await Promise.all(
    members.map(async (member) => {
      const node = await persistIfThere(() => line.zk.getData(line.pathOf(member), FOREVER));
      return node === null ? [] : [contenderAt(line, member, node)];
    }),
  );
  return found.flat();
}

/** What its node says of a member. */
export function contenderAt<Kind extends string>(
  line: Line<Kind>,
  member: Member<Kind>,
  { data, stat }: GetDataResult,
): Contender<Kind> {
  return {
    path: line.pathOf(member),
    kind: member.kind,
    holder: data?.toString("utf8") ?? "",
    sessionId: stat.ephemeralOwner,
    token: stat.czxid,
    since: new Date(stat.ctime),
  };
}
