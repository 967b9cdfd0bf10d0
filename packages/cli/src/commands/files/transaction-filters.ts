import { OpCode, pathProblem, type Zxid } from "@vivarium/core/protocol";
import { type CommandLine, UsageError } from "../../command-line.ts";

/** A point in the transaction history: a zxid, or a time according to the leader's clock. */
export type Point = { readonly zxid: Zxid } | { readonly wallMs: number };

const POINT_FORMATS = "a zxid such as 0x1a0000002f, or a time such as 2026-12-19T03:00Z";

/**
 * Parses a zxid or a time.
 * @throws UsageError
 */
export function readPoint(text: string): Point {
  if (/^0x[0-9a-f]{1,16}$/i.test(text)) {
    const zxid = Number.parseInt(text, 16);
    if (Number.isSafeInteger(zxid)) return { zxid };
  }
  const wallMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(wallMs)) throw new UsageError(`invalid point in time "${text}": expected ${POINT_FORMATS}.`);
  return { wallMs };
}

/** Validates a znode path. An invalid path would match nothing and look like an empty result. @throws UsageError */
export function readPath(text: string): string {
  const problem = pathProblem(text);
  if (problem !== undefined) throw new UsageError(`"${text}" is not a valid path: ${problem}.`);
  return text;
}

/** Reads the options that filter transactions. @throws UsageError */
export function readSelection(line: CommandLine) {
  const [from, to] = ["from", "to"].map((name) => {
    const text = line.value(name);
    return text === undefined ? {} : readPoint(text);
  }) as [Partial<Record<"zxid" | "wallMs", number>>, Partial<Record<"zxid" | "wallMs", number>>];
  const session = line.value("session");
  if (session !== undefined && !/^0x[0-9a-f]{1,16}$/i.test(session)) {
    throw new UsageError(`--session ${session}: expected a session ID such as 0x1000001c6e30001.`);
  }
  const [path, op] = [line.value("path"), line.value("op")];
  if (op !== undefined && op !== "boundary" && op !== "resumeSession" && !Object.hasOwn(OpCode, op))
    throw new UsageError(
      `--op ${op}: expected an operation such as create, setData, delete, setACL, multi or closeSession.`,
    );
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
