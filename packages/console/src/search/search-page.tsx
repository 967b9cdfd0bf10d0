import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { linkToNode, place } from "../address.ts";
import { wasAborted } from "../gateway/ask.ts";
import { walkBelow } from "../gateway/nodes.ts";
import { tell } from "../parts/notices.tsx";
import { countText } from "../parts/texts.ts";
import { compilePattern, matchNode, type SearchMatch } from "./matching.ts";

interface Search {
  readonly found: readonly SearchMatch[];
  readonly looked: number;
  readonly isOver: boolean;
}

const MAX_FOUND = 1000;
/** Kept at module level, so that the search survives opening a result and going back. */
const asked = signal({ words: "", inData: true });
const result = signal<Search | undefined>(undefined);

/** Searches the paths and data below the selected znode. Results appear while the search runs. */
export function SearchPage() {
  const { path } = place.value;
  const { words, inData } = asked.value;
  const running = useRef<AbortController>(undefined);
  const [pattern, setPattern] = useState(words);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    input.current?.focus();
    return () => running.current?.abort();
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    running.current?.abort();
    running.current = new AbortController();
    asked.value = { words: pattern, inData };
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
              asked.value = { words, inData: currentTarget.checked };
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
  search: { found, looked, isOver },
  onStop,
}: {
  readonly search: Search;
  readonly onStop: () => void;
}) {
  return (
    <section class="panel" aria-label="Results" aria-busy={!isOver}>
      <header>
        <h2>{countText(found.length, "result")}</h2>
        <span class="muted">
          {isOver ? `in ${countText(looked, "node")}` : `${countText(looked, "node")} scanned…`}
        </span>
        <span class="spacer" />
        {!isOver && (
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

interface Question {
  readonly pattern: string;
  readonly inData: boolean;
  readonly signal: AbortSignal;
}

async function search(top: string, { pattern, inData, signal: stop }: Question): Promise<void> {
  let now: Search = { found: [], looked: 0, isOver: false };
  result.value = now;
  try {
    const expression = compilePattern(pattern);
    const walk = { recursive: true, include: inData ? "data" : "names", signal: stop } as const;
    for await (const page of walkBelow(top, walk)) {
      const found = page.flatMap((child) => matchNode(child, top, expression));
      now = { found: [...now.found, ...found].slice(0, MAX_FOUND), looked: now.looked + page.length, isOver: false };
      result.value = now;
      if (now.found.length === MAX_FOUND) break;
    }
  } catch (error) {
    if (!wasAborted(error)) tell((error as Error).message, true);
  }
  result.value = { ...now, isOver: true };
}
