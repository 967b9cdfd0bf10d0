import { childPath, type Stat } from "@vivarium/client";
import type { Cell, Result } from "../results/result.ts";
import type { Shell } from "./command.ts";
import { mapPipelined } from "./walk.ts";

/** Rows per table. Long listings are split so that output starts early and memory use stays bounded. */
const ROWS_PER_PAGE = 200;

interface ChildrenTableOptions {
  readonly parent: string;
  readonly names: readonly string[];
  readonly columns: readonly string[];
  readonly row: (name: string, stat: Stat) => Cell[];
}

/** Yields tables with one row per child. Children that were deleted in the meantime are skipped. */
export async function* childrenTable(
  { zk, signal, progress }: Shell,
  { parent, names, columns, row }: ChildrenTableOptions,
): AsyncGenerator<Result> {
  const read = async (name: string) => ({ name, stat: await zk.exists(childPath(parent, name), { signal }) });
  const rows: Cell[][] = [];
  let done = 0;
  for await (const { name, stat } of mapPipelined(names, read)) {
    progress.count(++done, "nodes read", names.length);
    if (rows.length === ROWS_PER_PAGE) yield { kind: "table", columns, rows: rows.splice(0) };
    if (stat !== null) rows.push(row(name, stat));
  }
  yield { kind: "table", columns, rows };
}
