/** Downloads a subtree as a file, and imports such a file. */

import { pathProblem } from "@vivarium/core/protocol";
import { aclEntryText, type Change, type Entry, isOpenAcl, temporaryAcls } from "@vivarium/tree-sync";
import { useEffect, useMemo, useState } from "preact/hooks";
import { Dialog, runInDialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { notify } from "../components/notices.tsx";
import type { Task } from "../components/task.ts";
import { checkPath, childOf, nameOf } from "../gateway/nodes.ts";
import { goToNode } from "../router.ts";
import { useAccessConsent } from "./confirm-access.tsx";
import { createsOf, exportOf, type ImportPlan, planImport, readExport } from "./export-format.ts";
import { NewAclField, OWN_ACL, useNewAcl } from "./new-acl.tsx";
import { MAX_PREVIEW_NAMES, readSubtree, writeAll } from "./subtree.ts";

export function exportSubtree(path: string): void {
  runInDialog(`Export ${path}`, async (task) => {
    const subtree = await readSubtree(path, task);
    const { chunks, warnings } = await exportOf(subtree);
    task.signal.throwIfAborted();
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

function changeText(change: Change): string {
  if (change.what !== "acl" && change.what !== "create") return change.path;
  const { acl } = change.after;
  return `${change.path} (${isOpenAcl(acl) ? "open to everyone" : acl?.map(aclEntryText).join(", ")})`;
}

/** Lists the first changes of a plan, and the others on request. */
function ChangeList({ title, changes }: { readonly title: string; readonly changes: readonly Change[] }) {
  if (changes.length === 0) return null;
  const others = changes.slice(MAX_PREVIEW_NAMES);
  return (
    <div class="subtree-preview">
      <p>{title}</p>
      <ul>
        {changes.slice(0, MAX_PREVIEW_NAMES).map((change) => (
          <li key={change.path}>{changeText(change)}</li>
        ))}
      </ul>
      {others.length > 0 && (
        <details>
          <summary class="muted">and {others.length.toLocaleString("en")} more</summary>
          {others.map(changeText).join("\n")}
        </details>
      )}
    </div>
  );
}

/** The pause after a keystroke before the destination is read, because a prefix of it can be a large subtree. */
const TYPING_PAUSE_MS = 300;

type Entries = ReadonlyMap<string, Entry>;

/** Compares a file with a destination. `plan` is undefined meanwhile, and a message if the import is impossible. */
function usePlan(entries: Entries | undefined, destination: string) {
  const [round, setRound] = useState(0);
  const input = useMemo(() => ({}), [entries, destination, round]);
  const [outcome, setOutcome] = useState<{ input: object; plan?: ImportPlan | string; progress?: string }>();
  useEffect(() => {
    if (entries === undefined) return undefined;
    const stop = new AbortController();
    const show = (state: Omit<NonNullable<typeof outcome>, "input">) =>
      stop.signal.aborted || setOutcome({ input, ...state });
    const compare = async () => {
      try {
        checkPath(destination);
        const task = { signal: stop.signal, showProgress: (progress: string) => void show({ progress }) };
        show({ plan: planImport(entries, await readSubtree(destination, task)) });
      } catch (error) {
        show({ plan: (error as Error).message });
      }
    };
    const timer = setTimeout(() => void compare(), TYPING_PAUSE_MS);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [input]);
  const { plan, progress } = outcome?.input === input ? outcome : { plan: undefined, progress: undefined };
  return { plan, progress, compareAgain: () => setRound((old) => old + 1) };
}

/** A chosen file. `content` is undefined while it is read, and a message if the file is invalid. */
interface Chosen {
  readonly file: File;
  readonly content?: Entries | string;
}

/** @param path the open znode, which is the destination unless the file or the user names another */
export function ImportDialog({ path }: { readonly path: string }) {
  const [chosen, setChosen] = useState<Chosen>();
  const [typedDestination, setDestination] = useState<string>();
  const entries = typeof chosen?.content === "object" ? chosen.content : undefined;
  const origin = entries?.get("")?.exportedFrom;
  const destination = typedDestination ?? origin ?? path;
  const { plan, progress, compareAgain } = usePlan(entries, destination);
  const validPlan = typeof plan === "object" ? plan : undefined;
  const problem = [chosen?.content, plan].find((each) => typeof each === "string");
  // The consent to overwrite covers one destination only.
  const [overwritten, setOverwritten] = useState<string>();
  const overwrites = overwritten === destination;
  const newAcl = useNewAcl(destination);
  const missingParents = validPlan?.missingParents ?? [];
  const creates = validPlan === undefined ? [] : createsOf(validPlan, newAcl.chosen?.acl ?? OWN_ACL);
  const changes = [...creates, ...(overwrites ? (validPlan?.updates ?? []) : [])];
  const consent = useAccessConsent(overwrites ? validPlan?.updates : undefined);
  const choose = async (file: File | undefined) => {
    setChosen(file && { file });
    if (file === undefined) return;
    const content = await readExport(file).catch((error: Error) => error.message);
    setChosen((latest) => (latest?.file === file ? { file, content } : latest));
  };
  const submit = async (task: Task) => {
    await writeAll(changes, task).catch((error) => {
      // Some changes may have been applied, so the next attempt needs a new plan.
      compareAgain();
      throw error;
    });
    notify(`Imported ${formatCount(new Set(changes.map((change) => change.path)).size, "node")}.`);
    if (destination !== path) goToNode(destination);
  };
  return (
    <Dialog
      title="Import a subtree"
      action="Import"
      isReady={
        validPlan !== undefined && consent.isReady && (missingParents.length === 0 || newAcl.chosen !== undefined)
      }
      isStoppable
      onSubmit={submit}
    >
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
      <label class="field">
        Destination
        <input value={destination} onInput={({ currentTarget }) => setDestination(currentTarget.value)} />
      </label>
      {chosen !== undefined && entries !== undefined && (
        <OriginNote {...{ path, origin, destination }} fileName={chosen.file.name} onChoose={setDestination} />
      )}
      {chosen !== undefined && plan === undefined && problem === undefined && (
        <>
          <Loading>Comparing the file with the tree…</Loading>
          <small>{progress}</small>
        </>
      )}
      {problem !== undefined && <p class="problem">{problem}</p>}
      {missingParents.length > 0 && (
        <NewAclField legend={`Permissions of the new parent ${missingParents.join(", ")}`} {...newAcl} />
      )}
      {validPlan !== undefined && (
        <>
          <PlanPreview {...validPlan} creates={creates} />
          <ChangeList title="Temporary ACLs during the import:" changes={temporaryAcls(changes)} />
          {validPlan.updates.length > 0 && (
            <label>
              <input
                type="checkbox"
                checked={overwrites}
                onChange={() => setOverwritten(overwrites ? undefined : destination)}
              />{" "}
              Overwrite nodes with different data or ACLs
            </label>
          )}
          {consent.field}
        </>
      )}
    </Dialog>
  );
}

interface OriginNoteProps {
  readonly path: string;
  readonly origin: string | undefined;
  readonly destination: string;
  readonly fileName: string;
  readonly onChoose: (destination: string) => void;
}

/** Says where a file came from, and offers the other likely destinations. */
function OriginNote({ path, origin, destination, fileName, onChoose }: OriginNoteProps) {
  // An export is named after its root, and a browser numbers repeated downloads.
  const name = fileName.replace(/( ?\(\d{1,4}\))?\.(json|ya?ml)(\.gz)?$/i, "");
  const likely = origin ?? (name === nameOf(path) ? path : childOf(path, name));
  const others = [...new Set([likely, path])].filter((each) => each !== destination && pathProblem(each) === undefined);
  return (
    <p class="muted">
      {origin === undefined ? "The file does not name its original path." : `The file was exported from ${origin}.`} Its
      top node becomes the destination itself.
      {others.map((other) => (
        <button key={other} type="button" class="link other-destination" onClick={() => onChoose(other)}>
          Use {other}
        </button>
      ))}
    </p>
  );
}

function PlanPreview({ creates, updates, unchanged, warning }: ImportPlan) {
  return (
    <>
      <p>
        {formatCount(countOf(creates, "create"), "new node")}, {countOf(updates, "set").toLocaleString("en")} with
        different data, {unchanged.toLocaleString("en")} unchanged.
      </p>
      {warning !== undefined && <p class="problem">{warning}</p>}
      <ChangeList title="To create:" changes={creates.filter(({ what }) => what === "create")} />
      <ChangeList title="ACLs to finish:" changes={creates.filter(({ what }) => what === "acl")} />
      <ChangeList title="Different data:" changes={updates.filter(({ what }) => what === "set")} />
      <ChangeList title="ACLs to replace:" changes={updates.filter(({ what }) => what === "acl")} />
    </>
  );
}
