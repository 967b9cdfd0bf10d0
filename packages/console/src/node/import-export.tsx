/** Downloads a subtree as a file, and imports such a file. */

import { aclEntryText, type Change, isOpenAcl, parseTreeFile, temporaryAcls } from "@vivarium/tree-sync";
import { useState } from "preact/hooks";
import { Dialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { attempt, notify } from "../components/notices.tsx";
import { nameOf } from "../gateway/nodes.ts";
import { exportOf, type ImportPlan, planImport } from "./export-format.ts";
import { tryGunzip } from "./gzip.ts";
import { MAX_PREVIEW_NAMES, readSubtree, writeAll } from "./subtree.ts";

export async function exportSubtree(path: string): Promise<void> {
  await attempt(async () => {
    const subtree = await readSubtree(path);
    const { chunks, warnings } = await exportOf(subtree);
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob(chunks, { type: "application/json" }));
    link.download = `${nameOf(path) || "zookeeper"}.json`;
    link.click();
    URL.revokeObjectURL(link.href);
    notify(`Exported ${formatCount(subtree.entries.size, "node")}.`);
    for (const warning of warnings) notify(warning, true);
  });
}

const countOf = (changes: readonly Change[], kind: Change["what"]): number =>
  changes.filter(({ what }) => what === kind).length;

/** Lists the first ACL changes or new nodes of a plan. */
function ChangeList({ title, changes }: { readonly title: string; readonly changes: readonly Change[] }) {
  const listed = changes.filter((change) => change.what === "acl" || change.what === "create");
  if (listed.length === 0) return null;
  return (
    <div class="subtree-preview">
      <p>{title}</p>
      <ul>
        {listed.slice(0, MAX_PREVIEW_NAMES).map(({ path, after: { acl } }) => (
          <li key={path}>
            {path} ({isOpenAcl(acl) ? "open to everyone" : acl?.map(aclEntryText).join(", ")})
          </li>
        ))}
        {listed.length > MAX_PREVIEW_NAMES && (
          <li class="muted">and {(listed.length - MAX_PREVIEW_NAMES).toLocaleString("en")} more</li>
        )}
      </ul>
    </div>
  );
}

export function ImportDialog({ path }: { readonly path: string }) {
  const [plan, setPlan] = useState<ImportPlan | string>();
  const [overwrites, setOverwrites] = useState(false);
  const [hasFile, setHasFile] = useState(false);
  const choose = async (file: File | undefined) => {
    if (file === undefined) return;
    setHasFile(true);
    setPlan(undefined);
    try {
      const bytes = new Uint8Array(await file.arrayBuffer());
      const content = (await tryGunzip(bytes)) ?? bytes;
      const isJson = /^\s*\{/.test(new TextDecoder().decode(content));
      const parsed = await parseTreeFile(content, file.name, !isJson);
      setPlan(planImport(path, parsed, await readSubtree(path)));
    } catch (error) {
      setPlan((error as Error).message);
    }
  };
  const validPlan = typeof plan === "object" ? plan : undefined;
  const changes = [...(validPlan?.creates ?? []), ...(overwrites ? (validPlan?.updates ?? []) : [])];
  const submit = async () => {
    await writeAll(changes);
    notify(`Imported ${formatCount(new Set(changes.map((change) => change.path)).size, "node")}.`);
  };
  return (
    <Dialog title={`Import below ${path}`} action="Import" isReady={validPlan !== undefined} onSubmit={submit}>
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
      {hasFile && plan === undefined && <Loading>Comparing the file with the tree…</Loading>}
      {typeof plan === "string" && <p class="problem">{plan}</p>}
      {validPlan !== undefined && (
        <>
          <p>
            {formatCount(countOf(validPlan.creates, "create"), "new node")},{" "}
            {countOf(validPlan.updates, "set").toLocaleString("en")} with different data,{" "}
            {validPlan.unchanged.toLocaleString("en")} unchanged.
          </p>
          <ChangeList title="To create:" changes={validPlan.creates.filter(({ what }) => what === "create")} />
          <ChangeList title="ACLs to finish:" changes={validPlan.creates.filter(({ what }) => what === "acl")} />
          <ChangeList title="ACLs to replace:" changes={validPlan.updates} />
          <ChangeList title="Temporary ACLs during the import:" changes={temporaryAcls(changes)} />
          {validPlan.updates.length > 0 && (
            <label>
              <input type="checkbox" checked={overwrites} onChange={() => setOverwrites(!overwrites)} /> Overwrite nodes
              with different data or ACLs
            </label>
          )}
        </>
      )}
    </Dialog>
  );
}
