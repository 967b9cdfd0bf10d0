import { OpCode, pathProblem } from "@vivarium/core/protocol";
import { type CommandLine, UsageError } from "../../command-line.ts";
import { readPoint } from "../times.ts";

/** Parses a session ID as an unsigned number. @throws UsageError */
export function readSessionId(text: string): bigint {
  if (/^0x[0-9a-f]{1,16}$/i.test(text)) return BigInt(text);
  throw new UsageError(`invalid session "${text}": expected a session ID such as 0x1000001c6e30001.`);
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
  const [path, op] = [line.value("path"), line.value("op")];
  if (op !== undefined && op !== "boundary" && op !== "resumeSession" && !Object.hasOwn(OpCode, op))
    throw new UsageError(
      `--op ${op}: expected an operation such as create, setData, delete, setACL, multi or closeSession.`,
    );
  return {
    path: path === undefined ? undefined : readPath(path),
    op,
    session: session === undefined ? undefined : readSessionId(session),
    fromZxid: from.zxid,
    toZxid: to.zxid,
    fromMs: from.wallMs,
    toMs: to.wallMs,
  };
}
