import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { isSecret } from "../node/data-formats.ts";

interface SecretGuardProps {
  /** The znode whose data `children` shows. */
  readonly path: string;
  /** Shows the data even if it is a secret. */
  readonly isOpen?: boolean;
  readonly children: ComponentChildren;
}

/** Hides the data of a secret until the user reveals it. */
export function SecretGuard({ path, isOpen = false, children }: SecretGuardProps) {
  const [revealedPath, setRevealedPath] = useState<string>();
  if (isOpen || revealedPath === path || !isSecret(path)) return children;
  return (
    <button type="button" class="reveal" onClick={() => setRevealedPath(path)}>
      Show the secret
    </button>
  );
}
