/** Dialogs that create, copy, move and delete znodes. */
import { useEffect, useState } from "preact/hooks";
import { goToNode } from "../address.ts";
import { childOf, deleteNode, makeNode, parentOf } from "../gateway/nodes.ts";
import { Dialog } from "../parts/dialog.tsx";
import { tell } from "../parts/notices.tsx";
import { countText } from "../parts/texts.ts";
import { copySubtree, type Extent, extentOf, SHOWN } from "./subtree.ts";

const KINDS = {
  persistent: "kept until it is deleted",
  container: "deleted after its last child is deleted",
  ttl: "deleted when it is unmodified and has no children",
} as const;

export function CreateDialog({ parent }: { readonly parent: string }) {
  const [name, setName] = useState("");
  const [kind, setKind] = useState<keyof typeof KINDS>("persistent");
  const [ttlMinutes, setTtlMinutes] = useState(60);
  const [isSequential, setSequential] = useState(false);
  const [data, setData] = useState("");
  const submit = async () => {
    const path = await makeNode(childOf(parent, name), {
      bytes: new TextEncoder().encode(data),
      kind: kind === "container" ? "container" : "persistent",
      ttlMs: kind === "ttl" ? ttlMinutes * 60_000 : undefined,
      isSequential: isSequential && kind !== "container",
    });
    goToNode(path);
  };
  return (
    <Dialog title="New node" action="Create" isReady={name !== "" || isSequential} onSubmit={submit}>
      <label class="field">
        Name
        <span class="with-prefix">
          <code>{parent === "/" ? "/" : `${parent}/`}</code>
          <input value={name} onInput={({ currentTarget }) => setName(currentTarget.value)} />
        </span>
        <small>Missing parent nodes are created.</small>
      </label>
      <label class="field">
        Data
        <textarea rows={5} value={data} onInput={({ currentTarget }) => setData(currentTarget.value)} />
      </label>
      <fieldset>
        <legend>Type</legend>
        {Object.entries(KINDS).map(([each, meaning]) => (
          <label key={each}>
            <input type="radio" name="kind" checked={kind === each} onChange={() => setKind(each as typeof kind)} />{" "}
            {each === "ttl" ? "Time to live" : each} <small>{meaning}</small>
          </label>
        ))}
        {kind === "ttl" && (
          <label>
            Minutes{" "}
            <input
              type="number"
              min={1}
              value={ttlMinutes}
              onInput={({ currentTarget }) => setTtlMinutes(currentTarget.valueAsNumber)}
            />
          </label>
        )}
        {kind !== "container" && (
          <label>
            <input type="checkbox" checked={isSequential} onChange={() => setSequential(!isSequential)} /> Sequential
          </label>
        )}
      </fieldset>
    </Dialog>
  );
}

export function CopyDialog({ path }: { readonly path: string }) {
  const [to, setTo] = useState(path);
  const [moves, setMoves] = useState(false);
  const extent = useExtent([path]);
  const submit = async () => {
    if (to.startsWith(`${path}/`)) throw new Error("A node cannot be copied or moved into its own subtree.");
    const count = await copySubtree({ from: path, to, moves });
    tell(`${moves ? "Moved" : "Copied"} ${countText(count, "node")}.`);
    goToNode(to);
  };
  return (
    <Dialog title="Copy, move or rename" action={moves ? "Move" : "Copy"} isReady={to !== path} onSubmit={submit}>
      <label class="field">
        To
        <input value={to} onInput={({ currentTarget }) => setTo(currentTarget.value)} />
      </label>
      <label>
        <input type="checkbox" checked={moves} onChange={() => setMoves(!moves)} /> Delete the original afterwards
      </label>
      <ExtentText extent={extent} />
    </Dialog>
  );
}

export function DeleteDialog({
  paths,
  onDeleted,
}: {
  readonly paths: readonly string[];
  readonly onDeleted?: () => void;
}) {
  const extent = useExtent(paths);
  const submit = async () => {
    for (const path of paths) await deleteNode(path, true);
    tell(`Deleted ${countText(extent?.count ?? paths.length, "node")}.`);
    onDeleted?.();
    if (paths.length === 1 && paths[0] !== undefined) goToNode(parentOf(paths[0]));
  };
  const what = paths.length === 1 ? paths[0] : countText(paths.length, "node");
  return (
    <Dialog title={`Delete ${what}?`} action="Delete" isDangerous isReady={extent !== undefined} onSubmit={submit}>
      <ExtentText extent={extent} />
      <p class="muted">A deleted node can be restored only from its history, which requires an admin server.</p>
    </Dialog>
  );
}

/** Counts the znodes in the subtrees at `paths`. Returns undefined while counting. */
function useExtent(paths: readonly string[]): (Extent & { isComplete: boolean }) | undefined {
  const [extent, setExtent] = useState<Extent & { isComplete: boolean }>();
  useEffect(() => {
    const stop = new AbortController();
    const look = async () => {
      let all: Extent = { count: 0, first: [] };
      for (const path of paths) {
        const { count, first } = await extentOf(path, stop.signal);
        all = {
          count: all.count + count,
          first: [...all.first, path, ...first.map((name) => childOf(path, name))].slice(0, SHOWN),
        };
      }
      setExtent({ ...all, isComplete: true });
    };
    look().catch(() => setExtent({ count: paths.length, first: [], isComplete: false }));
    return () => stop.abort();
  }, []);
  return extent;
}

function ExtentText({ extent }: { readonly extent: (Extent & { isComplete: boolean }) | undefined }) {
  if (extent === undefined) return <p class="muted">Counting nodes…</p>;
  const { count, first, isComplete } = extent;
  return (
    <div class="subtree-preview">
      <p>
        <strong>{countText(count, "node")}</strong>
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
