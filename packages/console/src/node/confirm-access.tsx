/** Asks the user before a change of permissions that has a warning, such as that of `ownAccessWarning`. */
import { type Change, overwrites } from "@vivarium/tree-sync";
import { useEffect, useState } from "preact/hooks";
import { Dialog, openDialog } from "../components/dialog.tsx";
import { Loading } from "../components/loading.tsx";
import type { Task } from "../components/task.ts";
import { entryOf } from "../gateway/gateway-store.ts";
import { ownAccessWarning } from "./own-access.ts";

export function confirmPermissions(warnings: readonly string[], save: (task: Task) => Promise<void>): void {
  openDialog(
    <Dialog title="Save these permissions?" action="Save anyway" isDangerous isStoppable onSubmit={save}>
      {warnings.map((warning) => (
        <p key={warning}>{warning}</p>
      ))}
    </Dialog>,
  );
}

/**
 * Checks the ACLs that a plan replaces, inside the plan's own dialog. `field` asks for the consent if it is needed.
 * @param changes the same array for as long as the plan stays the same, or undefined if there is nothing to check
 */
export function useAccessConsent(changes: readonly Change[] | undefined) {
  const [result, setResult] = useState<{ changes: unknown; warning: string | undefined; isAccepted?: boolean }>();
  const replaced = (changes ?? []).flatMap((change) =>
    change.what === "acl" && overwrites(change) && change.after.acl !== undefined
      ? { path: change.path, acl: change.after.acl.map(entryOf), before: change.before.acl?.map(entryOf) }
      : [],
  );
  useEffect(() => {
    if (replaced.length === 0) return undefined;
    let isLatest = true;
    void ownAccessWarning(replaced)
      .catch((error: Error) => `Cannot check whether you keep your own access: ${error.message}`)
      .then((warning) => isLatest && setResult({ changes, warning }));
    return () => {
      isLatest = false;
    };
  }, [changes]);
  if (replaced.length === 0) return { isReady: true, field: null };
  if (result === undefined || result.changes !== changes)
    return { isReady: false, field: <Loading>Checking your access…</Loading> };
  const { warning, isAccepted = false } = result;
  const field = warning !== undefined && (
    <div class="conflict" role="alert">
      <span>{warning}</span>
      <label>
        <input
          type="checkbox"
          checked={isAccepted}
          onChange={() => setResult({ ...result, isAccepted: !isAccepted })}
        />{" "}
        Replace the permissions anyway
      </label>
    </div>
  );
  return { isReady: warning === undefined || isAccepted, field };
}
