/** Dialogs that create, copy, move and delete znodes. */

import { parentOf } from "@vivarium/core/protocol";
import { HIDDEN_LIFETIMES } from "@vivarium/tree-sync";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { Dialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { notify } from "../components/notices.tsx";
import type { Task } from "../components/task.ts";
import { childOf, createNode, readWithLifetime } from "../gateway/nodes.ts";
import { checkNoItemIsRunning, QueueSiblingsField, useQueueSiblings } from "../recipes/queue-siblings.tsx";
import { goToNode } from "../router.ts";
import { DraftSlot, type Seen } from "./drafts.ts";
import { type AclChoiceName, NewAclField, OWN_ACL, useNewAcl } from "./new-acl.tsx";
import { copySubtrees, deleteSubtrees, MAX_PREVIEW_NAMES, type SubtreeSummary, summarizeSubtree } from "./subtree.ts";

const KINDS = {
  persistent: "kept until it is deleted",
  container: "deleted after its last child, or if it never gets one",
  ttl: "deleted if it has no children and is not modified within the TTL",
} as const;

interface NewNode {
  readonly name: string;
  readonly data: string;
  readonly kind: keyof typeof KINDS;
  readonly ttlMinutes: number;
  readonly isSequential: boolean;
  readonly acl?: AclChoiceName;
}

const EMPTY_NODE: NewNode = { name: "", data: "", kind: "persistent", ttlMinutes: 60, isSequential: false };

/** Creates a znode. Its fields are a draft of `parent`, because the dialog is closed when a sign-in expires. */
export function CreateDialog({ parent }: { readonly parent: string }) {
  const slot = new DraftSlot<NewNode, Seen<NewNode>>("child", parent);
  const { name, data, kind, ttlMinutes, isSequential, acl } = slot.current?.value ?? EMPTY_NODE;
  const change = (fields: Partial<NewNode>) => {
    if (slot.current === undefined) slot.start({ value: EMPTY_NODE });
    slot.update({ value: { ...(slot.current?.value ?? EMPTY_NODE), ...fields } });
  };
  // Closing the dialog discards the draft, unless it is withheld.
  useLayoutEffect(() => () => slot.current && slot.discard(), []);
  const newAcl = useNewAcl(childOf(parent, name), acl);
  const chooseAcl = (choice: AclChoiceName) => {
    newAcl.choose(choice);
    change({ acl: choice });
  };
  const { ancestor, chosen } = newAcl;
  const submit = async () => {
    if (ancestor === undefined || chosen === undefined) return;
    const path = await createNode(childOf(parent, name), {
      bytes: new TextEncoder().encode(data),
      kind: kind === "container" ? "container" : "persistent",
      ttlMs: kind === "ttl" ? ttlMinutes * 60_000 : undefined,
      isSequential: isSequential && kind !== "container",
      acl: chosen.acl,
      missingParents: ancestor.missingParents,
    });
    slot.discard();
    goToNode(path);
  };
  return (
    <Dialog
      title="New node"
      action="Create"
      isReady={(name !== "" || isSequential) && chosen !== undefined}
      onSubmit={submit}
    >
      <label class="field">
        Name
        <span class="with-prefix">
          <code>{parent === "/" ? "/" : `${parent}/`}</code>
          <input value={name} onInput={({ currentTarget }) => change({ name: currentTarget.value })} />
        </span>
        <small>Missing parent nodes are created with the same permissions.</small>
      </label>
      <label class="field">
        Data
        <textarea rows={5} value={data} onInput={({ currentTarget }) => change({ data: currentTarget.value })} />
      </label>
      <NewAclField legend="Permissions" {...newAcl} choose={chooseAcl} />
      <fieldset>
        <legend>Type</legend>
        {Object.entries(KINDS).map(([kindName, meaning]) => (
          <label key={kindName}>
            <input
              type="radio"
              name="kind"
              checked={kind === kindName}
              onChange={() => change({ kind: kindName as typeof kind })}
            />{" "}
            {kindName === "ttl" ? "Time to live" : kindName} <small>{meaning}</small>
          </label>
        ))}
        {kind === "ttl" && (
          <label>
            Minutes{" "}
            <input
              type="number"
              min={1}
              value={ttlMinutes}
              onInput={({ currentTarget }) => change({ ttlMinutes: currentTarget.valueAsNumber })}
            />
          </label>
        )}
        {kind !== "container" && (
          <label>
            <input type="checkbox" checked={isSequential} onChange={() => change({ isSequential: !isSequential })} />{" "}
            Sequential
          </label>
        )}
      </fieldset>
    </Dialog>
  );
}

export function CopyDialog({ path }: { readonly path: string }) {
  const [to, setTo] = useState(path);
  const [moves, setMoves] = useState(false);
  const siblings = useQueueSiblings([path], { isDefault: true });
  const roots = [path, ...siblings.included];
  const [finished] = useState(() => new Map<string, number>());
  const summary = useSubtreeSummary(roots);
  const isLifetimeHidden = useIsLifetimeHidden(path);
  const newAcl = useNewAcl(to);
  const missingParents = newAcl.ancestor?.missingParents;
  const needsAcl = missingParents?.length !== 0;
  const isLoaded = siblings.found !== undefined && isLifetimeHidden !== undefined;
  const isReady = to !== path && isLoaded && (!needsAcl || newAcl.chosen !== undefined);
  const submit = async (task: Task) => {
    if (moves && finished.size === 0) await checkNoItemIsRunning(siblings.included, task.signal);
    // Another client may delete a parent after the check. It is then not recreated with the open ACL by default.
    const parentAcl = newAcl.chosen?.acl ?? OWN_ACL;
    const copies = roots.map((from) => ({ from, to: to + from.slice(path.length), moves, parentAcl }));
    const count = await copySubtrees(copies, finished, task);
    notify(`${moves ? "Moved" : "Copied"} ${formatCount(count, "node")}.`);
    goToNode(to);
  };
  return (
    <Dialog
      title="Copy, move or rename"
      action={moves ? "Move" : "Copy"}
      isReady={isReady}
      isStoppable
      onSubmit={submit}
    >
      <label class="field">
        To
        <input value={to} disabled={finished.size > 0} onInput={({ currentTarget }) => setTo(currentTarget.value)} />
      </label>
      <label>
        <input type="checkbox" checked={moves} disabled={finished.size > 0} onChange={() => setMoves(!moves)} /> Move:
        delete the original afterwards
      </label>
      <QueueSiblingsField verb={moves ? "move" : "copy"} {...siblings} />
      <p class="muted">The nodes keep their permissions. Before a move, stop the clients that write to the subtree.</p>
      {isLifetimeHidden && <p class="problem">{HIDDEN_LIFETIMES}</p>}
      {needsAcl && <NewAclField legend={`Permissions of the new parent ${missingParents?.join(", ")}`} {...newAcl} />}
      <SubtreePreview summary={summary} />
    </Dialog>
  );
}

/** Whether the server hides a znode's lifetime. Undefined while that is being read. */
function useIsLifetimeHidden(path: string): boolean | undefined {
  const [isHidden, setIsHidden] = useState<boolean>();
  useEffect(() => {
    const stop = new AbortController();
    readWithLifetime(path, stop.signal).then(
      ({ lifetime }) => setIsHidden(lifetime === undefined),
      // The copy reads the znode again, and reports the error.
      () => stop.signal.aborted || setIsHidden(false),
    );
    return () => stop.abort();
  }, [path]);
  return isHidden;
}

export function DeleteDialog({
  paths,
  onDeleted,
}: {
  readonly paths: readonly string[];
  readonly onDeleted?: () => void;
}) {
  const siblings = useQueueSiblings(paths, { isDefault: false });
  const roots = [...paths, ...siblings.included];
  const summary = useSubtreeSummary(roots);
  const submit = async (task: Task) => {
    notify(`Deleted ${formatCount(await deleteSubtrees(roots, task), "node")}.`);
    onDeleted?.();
    if (paths.length === 1 && paths[0] !== undefined) goToNode(parentOf(paths[0]));
  };
  const target = paths.length === 1 ? paths[0] : formatCount(paths.length, "node");
  return (
    <Dialog
      title={`Delete ${target}?`}
      action="Delete"
      isDangerous
      isReady={summary !== undefined && siblings.found !== undefined}
      isStoppable
      onSubmit={submit}
    >
      <QueueSiblingsField verb="delete" {...siblings} />
      <SubtreePreview summary={summary} />
      <p class="muted">A deleted node can be restored only from its history, which requires an admin server.</p>
    </Dialog>
  );
}

/** Counts the znodes in the subtrees at `paths`. Returns undefined while counting. */
function useSubtreeSummary(paths: readonly string[]): SubtreeSummary | undefined {
  const [summary, setSummary] = useState<SubtreeSummary>();
  useEffect(() => {
    const stop = new AbortController();
    setSummary(undefined);
    const countNodes = async () => {
      let total: SubtreeSummary = { count: 0, first: [], isComplete: true };
      for (const path of paths) {
        const { count, first, isComplete } = await summarizeSubtree(path, stop.signal);
        total = {
          count: total.count + count,
          isComplete: total.isComplete && isComplete,
          first: [...total.first, path, ...first.map((name) => childOf(path, name))].slice(0, MAX_PREVIEW_NAMES),
        };
      }
      setSummary(total);
    };
    countNodes().catch(() => stop.signal.aborted || setSummary({ count: paths.length, first: [], isComplete: false }));
    return () => stop.abort();
  }, [paths.join("\n")]);
  return summary;
}

function SubtreePreview({ summary }: { readonly summary: SubtreeSummary | undefined }) {
  if (summary === undefined) return <p class="muted">Counting nodes…</p>;
  const { count, first, isComplete } = summary;
  return (
    <div class="subtree-preview">
      <p>
        <strong>{formatCount(count, "node")}</strong>
        {isComplete ? "" : " or more: part of the subtree could not be read"}
      </p>
      {first.length > 0 && (
        <ul>
          {first.map((path) => (
            <li key={path}>{path}</li>
          ))}
          {count > first.length && <li class="muted">and {(count - first.length).toLocaleString("en")} more</li>}
        </ul>
      )}
    </div>
  );
}
