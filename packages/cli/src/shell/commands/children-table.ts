import { childPath, type Stat } from "@vivarium/client";
import type { Cell, Result } from "../results/result.ts";
import type { Shell } from "./command.ts";
import { inOrder } from "./walk.ts";

/** Rows that are laid out together: the time for that grows faster than their number. */
const PAGE = 200;

interface Children {
  readonly parent: string;
  readonly names: readonly string[];
  readonly columns: readonly string[];
  readonly row: (name: string, stat: Stat) => Cell[];
}

/** A row for each child that is still there, page by page, however many they are. */
export async function* childrenTable(
  { zk, signal, progress }: Shell,
  { parent, names, columns, row }: Children,
): AsyncGenerator<Result> {
  const read = async (name: string) => ({ name, stat: await zk.exists(childPath(parent, name), { signal }) });
  const rows: Cell[][] = [];
  let done = 0;
  for await (const { name, stat } of inOrder(names, read)) {
    progress.count(++done, "nodes read", names.length);
    if (rows.length === PAGE) yield { kind: "table", columns, rows: rows.splice(0) };
    if (stat !== null) rows.push(row(name, stat));
  }
  yield { kind: "table", columns, rows };
}
