import { useEffect, useState } from "preact/hooks";
import { Dialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { notify } from "../components/notices.tsx";
import type { Task } from "../components/task.ts";
import { type BulkAction, BulkRun, DELETE, listDeadLetters } from "./dead-letters.ts";

interface BulkDialogProps {
  readonly action: BulkAction;
  readonly queue: string;
  /** The parent of the dead letters. */
  readonly parent: string;
  readonly onChanged: () => void;
}

/** Retries or deletes the dead letters that exist when the dialog opens, so that the user confirms their exact number. */
export function BulkDialog({ action, queue, parent, onChanged }: BulkDialogProps) {
  const [listed, setListed] = useState<BulkRun | Error>();
  const [remainingCount, setRemainingCount] = useState<number>();
  useEffect(() => {
    listDeadLetters(parent).then((paths) => setListed(new BulkRun(action, queue, paths)), setListed);
  }, []);
  const bulk = listed instanceof BulkRun ? listed : undefined;
  const submit = async (task: Task) => {
    if (bulk === undefined) return;
    try {
      notify(await bulk.run(task));
    } finally {
      setRemainingCount(bulk.remainingCount);
      onChanged();
    }
  };
  return (
    <Dialog
      title={`${action.verb} all dead items of ${queue}?`}
      action={
        bulk === undefined
          ? action.verb
          : `${action.verb} ${formatCount(remainingCount ?? bulk.remainingCount, "item")}`
      }
      isDangerous={action === DELETE}
      isReady={bulk !== undefined && bulk.remainingCount > 0}
      isStoppable
      onSubmit={submit}
    >
      <p>
        {action === DELETE ? "They will never be processed." : "They return to the queue, oldest first."} Items that
        fail from now on are not included.
      </p>
      {listed === undefined && <p class="muted">Counting items…</p>}
      {listed instanceof Error && <p class="problem">Cannot list the dead items: {listed.message}</p>}
    </Dialog>
  );
}
