/** Export and import of subtrees, in the JSON format of the `export` and `import` commands of `vivarium shell`. */
import { useState } from "preact/hooks";
import { aclEntryOf, aclText, bytesOf, type Child, nameOf, type Operation, type Written } from "../gateway/nodes.ts";
import { Dialog } from "../parts/dialog.tsx";
import { attempt, tell } from "../parts/notices.tsx";
import { countText } from "../parts/texts.ts";
import { unpacked } from "./gzip.ts";
import { isLasting, pathBelow, readSubtree, writeAll } from "./subtree.ts";

/** Entries by path relative to the exported znode, which is "/". */
type File = Record<string, string | null | Entry>;

interface Entry {
  readonly data?: string | null;
  readonly encoding?: "base64";
  /** Omitted for the open ACL, `world:anyone:rwcda`. */
  readonly acl?: readonly string[];
  readonly container?: boolean;
  readonly ttl?: number;
}

function entryOf({ text, base64, acl = [] }: Child): File[string] {
  const rights = acl.map(aclText);
  const isOpen = rights.join() === "world:anyone:rwcda";
  if (isOpen && base64 === undefined) return text ?? null;
  return {
    data: base64 ?? text ?? null,
    ...(base64 !== undefined && { encoding: "base64" }),
    ...(!isOpen && { acl: rights }),
  };
}

export async function exportSubtree(path: string): Promise<void> {
  const all = await attempt(() => readSubtree(path));
  if (all === undefined) return;
  // /zookeeper is specific to this ensemble and is not exported.
  const kept = all.filter((node) => isLasting(node) && !(path === "/" && /^zookeeper(\/|$)/.test(node.name)));
  const file: File = Object.fromEntries(kept.map((node) => [`/${node.name}`, entryOf(node)]));
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([JSON.stringify(file, null, 2)], { type: "application/json" }));
  link.download = `${nameOf(path) || "zookeeper"}.json`;
  link.click();
  URL.revokeObjectURL(link.href);
  tell(`Exported ${countText(kept.length, "node")}.`);
  const hidden = all.filter(({ stat }) => stat === undefined).length;
  if (hidden > 0) tell(`Skipped ${countText(hidden, "node")} that you cannot read, and their descendants.`, true);
}

interface Plan {
  readonly made: readonly Operation[];
  readonly changed: readonly Operation[];
  readonly same: number;
}

export function ImportDialog({ path }: { readonly path: string }) {
  const [plan, setPlan] = useState<Plan | string>();
  const [overwrites, setOverwrites] = useState(false);
  const choose = async (file: globalThis.File | undefined) => {
    if (file === undefined) return;
    setPlan(undefined);
    try {
      const bytes = new Uint8Array(await file.arrayBuffer());
      const text = new TextDecoder().decode((await unpacked(bytes)) ?? bytes);
      setPlan(await planOf(path, /^\s*\{/.test(text) ? JSON.parse(text) : (await import("yaml")).parse(text)));
    } catch (error) {
      setPlan((error as Error).message);
    }
  };
  const ready = typeof plan === "object" ? plan : undefined;
  const submit = async () => {
    const operations = [...(ready?.made ?? []), ...(overwrites ? (ready?.changed ?? []) : [])];
    await writeAll(operations);
    tell(`Imported ${countText(operations.length, "node")}.`);
  };
  return (
    <Dialog title={`Import below ${path}`} action="Import" isReady={ready !== undefined} onSubmit={submit}>
      <label class="field">
        <span>
          A file exported by this console or by <code>vivarium shell</code>
        </span>
        <input
          type="file"
          accept=".json,.yaml,.yml,.gz"
          onChange={({ currentTarget }) => void choose(currentTarget.files?.[0])}
        />
      </label>
      {typeof plan === "string" && <p class="problem">{plan}</p>}
      {ready !== undefined && (
        <>
          <p>
            {countText(ready.made.length, "new node")}, {ready.changed.length.toLocaleString("en")} with different data, {ready.same.toLocaleString("en")} unchanged.
          </p>
          {ready.changed.length > 0 && (
            <label>
              <input type="checkbox" checked={overwrites} onChange={() => setOverwrites(!overwrites)} /> Overwrite nodes with different data
            </label>
          )}
        </>
      )}
    </Dialog>
  );
}

/** Compares the file with the current subtree. Updates are conditional on the versions read here. */
async function planOf(path: string, file: File): Promise<Plan> {
  if (typeof file !== "object" || file === null) throw new Error("Invalid export file: expected an object with one path per node.");
  const here = new Map((await readSubtree(path)).map((node) => [`/${node.name}`, node]));
  const [made, changed]: Operation[][] = [[], []];
  let same = 0;
  for (const below of Object.keys(file).sort()) {
    if (!below.startsWith("/")) throw new Error(`Invalid path "${below}" in the file: it must begin with /.`);
    const wanted = writtenOf(file[below] ?? null);
    const at = pathBelow(path, below.slice(1));
    const live = here.get(below);
    if (live === undefined) made?.push({ op: "create", path: at, ...wanted, ...natureOf(file[below] ?? null) });
    else if (String(bytesOf(live) ?? "") === String(bytesOf(wanted) ?? "")) same++;
    else changed?.push({ op: "set", path: at, ...(live.stat && { version: live.stat.version }), ...wanted });
  }
  return { made: made ?? [], changed: changed ?? [], same };
}

/** The options that apply only when a znode is created. */
function natureOf(entry: File[string]) {
  const { acl, container, ttl }: Entry = typeof entry === "object" && entry !== null ? entry : {};
  return {
    ...(acl && { acl: acl.map(aclEntryOf) }),
    ...(container && { kind: "container" as const }),
    ...(ttl && { ttlMs: ttl }),
  };
}

function writtenOf(entry: File[string]): Written {
  if (entry === null || entry === undefined) return {};
  if (typeof entry !== "object") return { text: String(entry) };
  if (entry.data === null || entry.data === undefined) return {};
  return entry.encoding === "base64" ? { base64: entry.data } : { text: String(entry.data) };
}
