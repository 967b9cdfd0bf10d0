import { useState } from "preact/hooks";
import { isSecret } from "../node/data-formats.ts";

/** A part of a znode's data in a list. A secret stays hidden until the user reveals it. */
export function Excerpt({ path, text }: { readonly path: string; readonly text: string }) {
  const [isRevealed, setRevealed] = useState(!isSecret(path));
  if (isRevealed) return <code>{text}</code>;
  return (
    <button type="button" class="reveal" onClick={() => setRevealed(true)}>
      Show the secret
    </button>
  );
}
