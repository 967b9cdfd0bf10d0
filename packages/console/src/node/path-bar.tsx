import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { attempt } from "../components/notices.tsx";
import { checkPath } from "../gateway/nodes.ts";
import { goToNode, linkToNode } from "../router.ts";

/** Breadcrumbs for a znode's path. Clicking beside them opens a field for typing a path. */
export function PathBar({ path }: { readonly path: string }) {
  const [typed, setTyped] = useState<string>();
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => setTyped(undefined), [path]);
  useLayoutEffect(() => input.current?.select(), [typed === undefined]);
  if (typed !== undefined) {
    const submit = (event: Event) => {
      event.preventDefault();
      void attempt(async () => {
        checkPath(typed);
        setTyped(undefined);
        goToNode(typed);
      });
    };
    return (
      <form class="path" onSubmit={submit}>
        <input
          ref={input}
          aria-label="Path"
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
          onBlur={() => setTyped(undefined)}
          onKeyDown={({ key }) => key === "Escape" && setTyped(undefined)}
        />
      </form>
    );
  }
  const names = path === "/" ? [] : path.slice(1).split("/");
  return (
    <nav class="path" aria-label="Path">
      <a href={linkToNode("/")}>/</a>
      {names.map((name, nth) => {
        const to = `/${names.slice(0, nth + 1).join("/")}`;
        return (
          <span key={to}>
            {nth > 0 && <i>/</i>}
            <a href={linkToNode(to)} aria-current={nth === names.length - 1 ? "page" : undefined}>
              {name}
            </a>
          </span>
        );
      })}
      <button
        type="button"
        class="edit-path"
        aria-label="Type a path"
        title="Type a path (/)"
        aria-keyshortcuts="/"
        onClick={() => setTyped(path)}
      />
    </nav>
  );
}
