import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { hasFixedRows } from "./data-formats.ts";
import type { Editor, EditorOptions } from "./editor.ts";

/**
 * Hosts the lazily loaded editor, and shows plain text until it has loaded. Changing `name` recreates the editor, which
 * resets the cursor and the undo history.
 */
export function TextArea({ name, ...options }: EditorOptions & { readonly name: string }) {
  const container = useRef<HTMLDivElement>(null);
  const latest = useRef(options);
  latest.current = options;
  const [state, setState] = useState<"loading" | "loaded" | "failed">("loading");
  const editor = useRef<Editor>(undefined);
  // If the editor or its diff fails to load, fall back to plain text.
  const fail = () => {
    close();
    setState("failed");
  };
  const close = () => {
    editor.current?.close();
    editor.current = undefined;
  };
  const compare = () => void editor.current?.compare(latest.current.compareWith).catch(fail);
  useLayoutEffect(() => {
    let isUnmounted = false;
    const open = async (box: HTMLElement) => {
      const { openEditor } = await import("./editor.ts");
      const opened = await openEditor(box, {
        ...latest.current,
        onChange: (text) => latest.current.onChange(text),
        onSave: () => latest.current.onSave(),
      });
      if (isUnmounted) return opened.close();
      editor.current = opened;
      setState("loaded");
      compare();
    };
    if (container.current !== null) open(container.current).catch(() => isUnmounted || fail());
    return () => {
      isUnmounted = true;
      close();
    };
  }, [name]);
  useLayoutEffect(compare, [options.compareWith]);
  return (
    <div class={hasFixedRows(options.format) ? "text-area fixed-rows" : "text-area"}>
      {state === "failed" && options.compareWith !== undefined && (
        <pre class="stored">
          <del>{options.compareWith}</del>
        </pre>
      )}
      {state !== "loaded" && !(state === "failed" && options.isEditable) && <pre>{options.text.slice(0, 20_000)}</pre>}
      {state === "failed" && options.isEditable && (
        <textarea
          aria-label="Data"
          value={options.text}
          onInput={({ currentTarget }) => options.onChange(currentTarget.value)}
        />
      )}
      <div ref={container} />
    </div>
  );
}
