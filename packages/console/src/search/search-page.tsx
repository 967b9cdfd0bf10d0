import { useEffect, useRef, useState } from "preact/hooks";
import { formatCount } from "../components/format.ts";
import { SecretGuard } from "../components/secret-guard.tsx";
import { SkippedNodes } from "../components/skipped-nodes.tsx";
import { identitySignal } from "../gateway/sign-in.ts";
import { currentRoute, linkToNode } from "../router.ts";
import type { Query } from "./matching.ts";
import { MAX_FOUND, type Search, searchSubtree } from "./search.ts";

/** The most recent search query. It is kept at module level, so that it survives opening a result and going back. */
const lastSearch = identitySignal({ term: "", inData: true });
/** The most recent search. A search whose `run` is no longer here has been replaced, or its user has signed out. */
const latest = identitySignal<{ readonly run: AbortController; readonly search?: Search } | undefined>(undefined);

async function start(query: Query): Promise<void> {
  const run = new AbortController();
  latest.value = { run };
  const unsubscribe = latest.subscribe((current) => current?.run !== run && run.abort());
  for await (const search of searchSubtree(query, run.signal)) {
    if (run.signal.aborted) break;
    latest.value = { run, search };
  }
  unsubscribe();
}

function interrupt(state: "stopped" | "left"): void {
  const { run, search } = latest.peek() ?? {};
  if (run === undefined || search?.state !== "running") return;
  run.abort();
  latest.value = { run, search: { ...search, state } };
}

/** Searches the paths and data of the selected znode and its descendants. Results appear while the search runs. */
export function SearchPage() {
  const { path } = currentRoute.value;
  const { term, inData } = lastSearch.value;
  const search = latest.value?.search;
  const [pattern, setPattern] = useState(term);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    input.current?.focus();
    return () => interrupt("left");
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    lastSearch.value = { term: pattern, inData };
    void start({ top: path, pattern, inData });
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
          in <code>{path}</code>
        </span>
      </form>
      {search !== undefined && <Results search={search} />}
    </main>
  );
}

/** Says how a search ended. */
function endingOf({ state, problem }: Search, skippedCount: number): string {
  const endings = {
    running: "",
    finished: skippedCount === 0 ? "Finished." : `Finished, but skipped ${formatCount(skippedCount, "node")}.`,
    capped: `Incomplete: the search stopped early. There are more than ${formatCount(MAX_FOUND, "result")}, so use a more specific text or a smaller subtree.`,
    stopped: "Incomplete: you stopped the search.",
    left: "Incomplete: the search stopped when you left this page. Search again to see all results.",
    failed: `Incomplete: the search failed. ${problem}`,
  };
  return endings[state];
}

function Results({ search }: { readonly search: Search }) {
  const { top, pattern, inData, state, found, scanned, skipped } = search;
  const isRunning = state === "running";
  const skippedCount = Object.values(skipped).reduce((sum, paths) => sum + paths.length, 0);
  const isComplete = state === "finished" && skippedCount === 0;
  return (
    <section class="panel" aria-label="Results" aria-busy={isRunning}>
      <header>
        <h2>{formatCount(found.length, "result")}</h2>
        <span class="muted">
          {isRunning ? `${formatCount(scanned, "node")} scanned…` : `in ${formatCount(scanned, "node")}`}
        </span>
        <span class="spacer" />
        {isRunning && (
          <button type="button" onClick={() => interrupt("stopped")}>
            Stop
          </button>
        )}
      </header>
      <p class="hint">
        For <code>{pattern}</code> in the {inData ? "paths and data" : "paths"} of the subtree <code>{top}</code>
      </p>
      <p class={isRunning || isComplete ? "hint" : "conflict"} role="status">
        {endingOf(search, skippedCount)}
      </p>
      <SkippedNodes paths={skipped.unreadable} reason="that you may not read, including any descendants" />
      <SkippedNodes paths={skipped.binary} reason="with data that is not text" />
      <SkippedNodes paths={skipped.gzip} reason="with gzip data that is damaged or too large to decompress" />
      <ul class="item-list matches">
        {found.map(({ path, excerpt }) => (
          <li key={path}>
            <a href={linkToNode(path)}>{path}</a>
            {excerpt !== undefined && (
              <SecretGuard path={path}>
                <code>{excerpt}</code>
              </SecretGuard>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}
