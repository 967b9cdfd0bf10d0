import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { formatCount } from "../components/format.ts";
import { notify } from "../components/notices.tsx";
import { listPages } from "../gateway/nodes.ts";
import { wasAborted } from "../gateway/request.ts";
import { currentRoute, linkToNode } from "../router.ts";
import { compilePattern, matchNode, type SearchMatch } from "./matching.ts";

interface Search {
  readonly found: readonly SearchMatch[];
  readonly scanned: number;
  readonly isDone: boolean;
}

const MAX_FOUND = 1000;
/** The most recent search query. It is kept at module level, so that it survives opening a result and going back. */
const lastSearch = signal({ term: "", inData: true });
const result = signal<Search | undefined>(undefined);

/** Searches the paths and data below the selected znode. Results appear while the search runs. */
export function SearchPage() {
  const { path } = currentRoute.value;
  const { term, inData } = lastSearch.value;
  const running = useRef<AbortController>(undefined);
  const [pattern, setPattern] = useState(term);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    input.current?.focus();
    return () => running.current?.abort();
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    running.current?.abort();
    running.current = new AbortController();
    lastSearch.value = { term: pattern, inData };
    void search(path, { pattern, inData, signal: running.current.signal });
  };
  return (
    <main class="search">
      <h1 class="visually-hidden">Search</h1>
      <form class="search-form" onSubmit={submit}>
        <input
          type="search"
          placeholder="Text or /expression/"
          aria-label="Search for"
          ref={input}
          value={pattern}
          onInput={({ currentTarget }) => setPattern(currentTarget.value)}
        />
        <button type="submit" class="primary" disabled={pattern === ""}>
          Search
        </button>
        <label>
          <input
            type="checkbox"
            checked={inData}
            onChange={({ currentTarget }) => {
              lastSearch.value = { term, inData: currentTarget.checked };
            }}
          />{" "}
          Include data
        </label>
        <span class="muted">
          below <code>{path}</code>
        </span>
      </form>
      {result.value !== undefined && <Results search={result.value} onStop={() => running.current?.abort()} />}
    </main>
  );
}

function Results({
  search: { found, scanned, isDone },
  onStop,
}: {
  readonly search: Search;
  readonly onStop: () => void;
}) {
  return (
    <section class="panel" aria-label="Results" aria-busy={!isDone}>
      <header>
        <h2>{formatCount(found.length, "result")}</h2>
        <span class="muted">
          {isDone ? `in ${formatCount(scanned, "node")}` : `${formatCount(scanned, "node")} scanned…`}
        </span>
        <span class="spacer" />
        {!isDone && (
          <button type="button" onClick={onStop}>
            Stop
          </button>
        )}
      </header>
      <ul class="item-list">
        {found.map(({ path, excerpt }) => (
          <li key={path}>
            <a href={linkToNode(path)}>{path}</a>
            {excerpt !== undefined && <code>{excerpt}</code>}
          </li>
        ))}
      </ul>
    </section>
  );
}

interface SearchQuery {
  readonly pattern: string;
  readonly inData: boolean;
  readonly signal: AbortSignal;
}

async function search(top: string, { pattern, inData, signal: stop }: SearchQuery): Promise<void> {
  let progress: Search = { found: [], scanned: 0, isDone: false };
  result.value = progress;
  try {
    const expression = compilePattern(pattern);
    const walk = { recursive: true, include: inData ? "data" : "names", signal: stop } as const;
    for await (const page of listPages(top, walk)) {
      const found = page.flatMap((child) => matchNode(child, top, expression));
      progress = {
        found: [...progress.found, ...found].slice(0, MAX_FOUND),
        scanned: progress.scanned + page.length,
        isDone: false,
      };
      result.value = progress;
      if (progress.found.length === MAX_FOUND) break;
    }
  } catch (error) {
    if (!wasAborted(error)) notify((error as Error).message, true);
  }
  result.value = { ...progress, isDone: true };
}
