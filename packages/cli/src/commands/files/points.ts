/** Where in the history something is: a zxid, or a time by the leaders' clocks. */
import { OpCode, pathProblem, type Zxid } from "@vivarium/core/protocol";
import { type CommandLine, type OptionSpec, UsageError } from "../../command-line.ts";

export type Point = { readonly zxid: Zxid } | { readonly wallMs: number };

const WRITTEN = "a zxid such as 0x1a0000002f, or a time such as 2026-12-19T03:00Z";

/** @throws UsageError */
export function readPoint(text: string): Point {
  if (/^0x[0-9a-f]{1,16}$/i.test(text)) {
    const zxid = Number.parseInt(text, 16);
    if (Number.isSafeInteger(zxid)) return { zxid };
  }
  const wallMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(wallMs)) throw new UsageError(`"${text}" is neither ${WRITTEN}.`);
  return { wallMs };
}

/** One that no node can have would find nothing, as if nothing had happened. @throws UsageError */
export function readPath(text: string): string {
  const problem = pathProblem(text);
  if (problem !== undefined) throw new UsageError(`"${text}" is no path, such as /app: ${problem}.`);
  return text;
}

export const selectionOptions: readonly OptionSpec[] = [
  { name: "path", short: "p", value: "PATH", doc: "Only of this node and what is below it" },
  { name: "session", value: "ID", doc: "Only of this session, such as 0x1000001c6e30001" },
  { name: "op", value: "NAME", doc: "Only these: create, setData, delete, multi, closeSession ..." },
  { name: "from", value: "POINT", doc: `From here on: ${WRITTEN}` },
  { name: "to", value: "POINT", doc: "Up to here" },
];

/** @throws UsageError */
export function readSelection(line: CommandLine) {
  const [from, to] = ["from", "to"].map((name) => {
    const text = line.value(name);
    return text === undefined ? {} : readPoint(text);
  }) as [Partial<Record<"zxid" | "wallMs", number>>, Partial<Record<"zxid" | "wallMs", number>>];
  const session = line.value("session");
  if (session !== undefined && !/^0x[0-9a-f]{1,16}$/i.test(session)) {
    throw new UsageError(`--session ${session} is no session id: they are written 0x1000001c6e30001.`);
  }
  const [path, op] = [line.value("path"), line.value("op")];
  if (op !== undefined && !Object.hasOwn(OpCode, op))
    throw new UsageError(`--op ${op}: write create, setData, delete, setACL, multi, closeSession or the like.`);
  return {
    path: path === undefined ? undefined : readPath(path),
    op,
    session: session === undefined ? undefined : BigInt(session),
    fromZxid: from.zxid,
    toZxid: to.zxid,
    fromMs: from.wallMs,
    toMs: to.wallMs,
  };
}
