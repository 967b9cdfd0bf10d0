/** The records of the operation that lists children in pages. See docs/internals/protocol-extensions.md. */
import { bool, type Infer, int, number, record, ustring, vector } from "../../jute/index.ts";
import { Stat } from "../stat.ts";

/** The `afterCzxid` and `maxCzxid` of a first page. */
export const NO_PAGE_POSITION = -1;

/** Op 603. It selects the children after (`afterCzxid`, `afterName`) whose czxid is at most `maxCzxid`. */
export const ListChildrenRequest = record({
  path: ustring,
  afterCzxid: number,
  afterName: ustring,
  maxCzxid: number,
  limit: int,
  watch: bool,
});
export type ListChildrenRequest = Infer<typeof ListChildrenRequest>;

/** The client repeats `maxCzxid` in its requests for later pages. */
export const ListChildrenResponse = record({
  children: vector(record({ name: ustring, czxid: number })),
  stat: Stat,
  maxCzxid: number,
  more: bool,
});
export type ListChildrenResponse = Infer<typeof ListChildrenResponse>;
