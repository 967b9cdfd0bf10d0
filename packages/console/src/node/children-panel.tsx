import { isMarker } from "@vivarium/core/protocol";
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { formatCount, formatSize } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { Time } from "../components/time.tsx";
import { usePolled } from "../components/use-polled.ts";
import { type Child, childOf, listNames, listPages, type Stat } from "../gateway/nodes.ts";
import { linkToNode } from "../router.ts";

/** With more children than this, the panel reads only their names, and only while the user filters them. */
const MAX_CHILDREN_WITH_STATS = 1000;
const MAX_ROWS = 25;
const POLL_INTERVAL_MS = 3000;
const NAMES_POLL_INTERVAL_MS = 15_000;

const ago = (ms: number) => <Time ms={ms || null} />;
const columns: readonly {
  title: string;
  field: Exclude<keyof Stat, "ephemeralOwner">;
  text: (value: number) => ComponentChildren;
}[] = [
  { title: "Size", field: "dataLength", text: formatSize },
  { title: "Created", field: "ctime", text: ago },
  { title: "Modified", field: "mtime", text: ago },
];

/** The children of a znode, with a filter for their names. */
export function ChildrenPanel({ path, count }: { readonly path: string; readonly count: number }) {
  const [filter, setFilter] = useState("");
  const hasStats = count <= MAX_CHILDREN_WITH_STATS;
  return (
    <section class="panel table children" aria-label="Children">
      <header>
        <input
          type="search"
          aria-label="Filter the children"
          placeholder={`Filter ${formatCount(count, "child", "children")}`}
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
      </header>
      {(hasStats || filter !== "") && <ChildrenTable path={path} filter={filter} hasStats={hasStats} />}
    </section>
  );
}

async function readChildren(path: string, hasStats: boolean, signal: AbortSignal): Promise<Child[]> {
  if (!hasStats) return (await listNames(path)).names.sort().map((name) => ({ name }));
  const pages = listPages(path, { recursive: false, include: "stat", limit: MAX_CHILDREN_WITH_STATS, signal });
  return (await pages.next()).value ?? [];
}

interface ChildrenTableProps {
  readonly path: string;
  readonly filter: string;
  readonly hasStats: boolean;
}

/** A table of the matching children. With their Stats, it is sortable by size, creation time and modification time. */
function ChildrenTable({ path, filter, hasStats }: ChildrenTableProps) {
  const [order, setOrder] = useState<(typeof columns)[number]["field"]>();
  const intervalMs = hasStats ? POLL_INTERVAL_MS : NAMES_POLL_INTERVAL_MS;
  const { value, problem, isLoading } = usePolled(`${hasStats} ${path}`, intervalMs, (signal) =>
    readChildren(path, hasStats, signal),
  );
  const children = useMemo(() => {
    const wanted = filter.toLowerCase();
    return value?.filter(({ name }) => name.toLowerCase().includes(wanted));
  }, [value, filter]);
  if (isLoading) return <Loading>Loading children…</Loading>;
  if (children === undefined) return <p class="muted">Cannot list the children: {problem}</p>;
  if (children.length === 0) return filter === "" ? null : <p class="muted">No name contains “{filter}”.</p>;
  const shownColumns = hasStats ? columns : [];
  const ordered =
    order === undefined ? children : children.toSorted((a, b) => (b.stat?.[order] ?? 0) - (a.stat?.[order] ?? 0));
  // Markers are short-lived, so they come last, where they move no other row.
  const sorted = [...ordered.filter(({ name }) => !isMarker(name)), ...ordered.filter(({ name }) => isMarker(name))];
  const head = (title: string, field: typeof order) => (
    <th
      key={title}
      class={field && "number"}
      aria-sort={field === order ? (field ? "descending" : "ascending") : undefined}
    >
      <button type="button" class="link" onClick={() => setOrder(field)}>
        {title}
      </button>
    </th>
  );
  return (
    <table>
      <thead>
        <tr>
          {head("Children", undefined)}
          {shownColumns.map(({ title, field }) => head(title, field))}
        </tr>
      </thead>
      <tbody>
        {sorted.slice(0, MAX_ROWS).map(({ name, stat }) => (
          <tr key={name}>
            <td class="stretch">
              <a href={linkToNode(childOf(path, name))}>{name}</a>
            </td>
            {shownColumns.map(({ field, text }) => (
              <td key={field} class="number muted">
                {stat === undefined ? "–" : text(stat[field])}
              </td>
            ))}
          </tr>
        ))}
        {sorted.length > MAX_ROWS && (
          <tr>
            <td class="muted" colSpan={shownColumns.length + 1}>
              and {(sorted.length - MAX_ROWS).toLocaleString("en")} more
            </td>
          </tr>
        )}
      </tbody>
    </table>
  );
}
