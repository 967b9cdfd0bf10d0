import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { EditorOptions } from "./editor.ts";

/**
 * Hosts the lazily loaded editor, and shows plain text until it has loaded. Changing `name` recreates the editor, which
 * resets the cursor and the undo history.
 */
export function TextArea({ name, ...options }: EditorOptions & { readonly name: string }) {
  const place = useRef<HTMLDivElement>(null);
  const latest = useRef(options);
  latest.current = options;
  const [state, setState] = useState<"loading" | "loaded" | "failed">("loading");
  useLayoutEffect(() => {
    let close: (() => void) | undefined;
    let isOver = false;
    const open = async (box: HTMLElement) => {
      const { openEditor } = await import("./editor.ts");
      const closeThis = await openEditor(box, {
        ...latest.current,
        onChange: (text) => latest.current.onChange(text),
        onSave: () => latest.current.onSave(),
      });
      if (isOver) return closeThis();
      close = closeThis;
      setState("loaded");
    };
    // If the editor fails to load, fall back to a plain textarea.
    if (place.current !== null) open(place.current).catch(() => setState("failed"));
    return () => {
      isOver = true;
      close?.();
    };
  }, [name]);
  return (
    <div class="text-area">
      {state !== "loaded" && !(state === "failed" && options.isOpen) && <pre>{options.text.slice(0, 20_000)}</pre>}
      {state === "failed" && options.isOpen && (
        <textarea
          aria-label="Data"
          value={options.text}
          onInput={({ currentTarget }) => options.onChange(currentTarget.value)}
        />
      )}
      <div ref={place} />
    </div>
  );
}
