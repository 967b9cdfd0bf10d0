import { Plus } from "lucide-preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { runInDialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { attempt, notifierOfAction } from "../components/notices.tsx";
import type { Task } from "../components/task.ts";
import { usePolled } from "../components/use-polled.ts";
import { type AclEntry, readAcl } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { tree } from "../tree/node-tree.ts";
import { AclList, EntryForm } from "./acl-entries.tsx";
import { confirmPermissions } from "./confirm-access.tsx";
import { type EditedEntry, hashSecrets } from "./digest-entries.ts";
import { type Draft, DraftSlot } from "./drafts.ts";
import { ownAccessWarning, previewAcl } from "./own-access.ts";
import { isMasked, isSameVersion, saveAcl } from "./save-acl.ts";

/** An ACL as it was read. */
interface Stored {
  readonly acl: readonly AclEntry[];
  /** The same entries as the editor has them. */
  readonly value: readonly EditedEntry[];
  readonly etag: string;
}

type AclSlot = DraftSlot<readonly EditedEntry[], Stored>;
type AclDraft = Draft<readonly EditedEntry[], Stored>;

/** ZooKeeper sends no event when an ACL changes. */
const POLL_INTERVAL_MS = 1000;

/** Follows the ACL of a znode. `stored` is undefined until the first read completes. */
function useStoredAcl(path: string): { stored: Stored | Error | undefined; load: () => Promise<void> } {
  const [stored, setStored] = useState<Stored | Error>();
  const reads = useRef({ started: 0, shown: 0, state: "" }).current;
  const load = async () => {
    const number = ++reads.started;
    const found = await readAcl(path).then(
      ({ acl, etag }) => ({ acl, value: acl, etag }),
      (error: Error) => error,
    );
    if (number < reads.shown) return;
    const state = found instanceof Error ? found.message : found.etag;
    // The user may have gained or lost access to the data and the children.
    if (reads.shown > 0 && state !== reads.state) tree.reloadNode(path);
    Object.assign(reads, { shown: number, state });
    setStored(found);
  };
  usePolled(`${signInStatus.value.user} ${path}`, POLL_INTERVAL_MS, load);
  return { stored, load };
}

/** Returns the ACL to store, and the warnings that the user must confirm first. */
async function prepare(path: string, { value, base }: AclDraft, isRecursive: boolean) {
  if (value.some(isMasked))
    throw new Error("Nothing was saved: a password hash is masked. Sign in as an administrator of this node.");
  const typed = value.filter(({ secret }) => secret !== undefined);
  const algorithm = typed.length === 0 ? "sha1" : (await previewAcl(path, typed)).digestAlgorithm;
  const acl = await hashSecrets(value, algorithm ?? "sha1");
  const warnings = [
    await ownAccessWarning([{ path, acl, before: base.acl, isRecursive }]),
    algorithm === null
      ? "The console could not find out how the servers hash passwords. It assumes the default, SHA-1. If they set DigestAuthenticationProvider.digestAlg, paste the hash instead of the password."
      : undefined,
  ];
  return { acl, warnings: warnings.filter((warning) => warning !== undefined) };
}

/** Saves the draft as it is now, after a confirmation if it needs one. */
async function checkAndSave(path: string, slot: AclSlot, isRecursive: boolean, reload: () => Promise<void>) {
  const draft = slot.current;
  if (draft === undefined) return;
  const { user } = signInStatus.peek();
  const report = notifierOfAction();
  // An "auth" entry stands for the user who writes it.
  const isCancelled = () => slot.current?.id !== draft.id || signInStatus.peek().user !== user;
  const { acl, warnings } = await prepare(path, draft, isRecursive);
  if (isCancelled()) return;
  const save = async (task?: Task) => {
    let descendants = 0;
    const write = async (): Promise<Stored> => {
      const saved = await saveAcl({ path, acl, etag: draft.base.etag, isRecursive, isCancelled }, task).finally(reload);
      descendants = saved.descendants;
      return { acl, value: draft.value, etag: saved.etag };
    };
    if (!(await slot.save(write))) return;
    report(`Permissions saved${descendants === 0 ? "" : `, including ${formatCount(descendants, "descendant")}`}.`);
  };
  if (warnings.length > 0) confirmPermissions(warnings, save);
  else if (isRecursive) runInDialog(`Save the permissions below ${path}`, save);
  else await save();
}

function problemText(error: Error): string {
  if (hasErrorCode(error, "NOAUTH")) return "Viewing the ACL requires the read or admin permission on this node.";
  return hasErrorCode(error, "NONODE") ? "The node does not exist." : error.message;
}

/** Shows and edits the ACL of a znode. It does not need the permission to read the znode's data. */
export function AclPanel({ path }: { readonly path: string }) {
  const { stored, load } = useStoredAcl(path);
  const [isRecursive, setRecursive] = useState(false);
  const [isChecking, setChecking] = useState(false);
  const slot: AclSlot = new DraftSlot("acl", path);
  const draft = slot.current;
  const current = stored instanceof Error ? undefined : stored;
  // A draft can contain passwords and hashes, which a visitor who may only read the znode must not see.
  const hasDigests = slot.withheld?.value.some(({ scheme }) => scheme === "digest");
  const isSignedIn = signInStatus.value.user !== null;
  const mayRelease =
    current === undefined
      ? isSignedIn && hasErrorCode(stored, "NONODE")
      : hasDigests === false || (isSignedIn && !current.acl.some(isMasked));
  useLayoutEffect(() => void (mayRelease && slot.release()));
  if (stored === undefined && draft === undefined) return <Loading>Loading permissions…</Loading>;
  const isBusy = isChecking || draft?.isSaving === true;
  const startEditing = (base: Stored) => {
    setRecursive(false);
    slot.start(base);
  };
  const startSaving = async () => {
    setChecking(true);
    await attempt(() => checkAndSave(path, slot, isRecursive, load));
    setChecking(false);
  };
  return (
    <section class="panel" aria-label="Permissions">
      <header>
        <h2>Permissions</h2>
        <span class="spacer" />
        {(draft ?? slot.withheld) === undefined && current !== undefined && signInStatus.value.isWritable && (
          <button type="button" onClick={() => startEditing(current)}>
            Edit
          </button>
        )}
        {draft !== undefined && (
          <>
            <label>
              <input
                type="checkbox"
                checked={isRecursive}
                onChange={({ currentTarget }) => setRecursive(currentTarget.checked)}
              />{" "}
              Apply recursively
            </label>
            <button type="button" disabled={isBusy} onClick={() => slot.discard()}>
              Cancel
            </button>
            <button type="button" class="primary" disabled={isBusy || draft.value.length === 0} onClick={startSaving}>
              Save
            </button>
          </>
        )}
      </header>
      {stored instanceof Error && <p class="muted">{problemText(stored)}</p>}
      {draft === undefined && current !== undefined && <AclList acl={current.acl} />}
      {draft !== undefined &&
        current !== undefined &&
        !draft.isSaving &&
        !isSameVersion(current.etag, draft.base.etag) && (
          <div class="conflict acl-conflict" role="alert">
            The permissions changed while you were editing. They are now:
            <AclList acl={current.acl} />
            <button type="button" onClick={() => slot.update({ base: current })}>
              Keep my changes
            </button>
          </div>
        )}
      {draft !== undefined && <AclForm entries={draft.value} onChange={(value) => slot.update({ value })} />}
    </section>
  );
}

interface AclFormProps {
  readonly entries: readonly EditedEntry[];
  readonly onChange: (entries: readonly EditedEntry[]) => void;
}

function AclForm({ entries, onChange }: AclFormProps) {
  const change = (nth: number, entry: EditedEntry | undefined) =>
    onChange(entries.flatMap((old, at) => (at === nth ? (entry ?? []) : old)));
  return (
    <>
      <ul class="acl">
        {entries.map((entry, nth) => (
          <EntryForm key={nth} entry={entry} onChange={(changed) => change(nth, changed)} />
        ))}
      </ul>
      <button
        type="button"
        class="subtle"
        data-repeatable
        onClick={() => onChange([...entries, { scheme: "digest", id: "", secret: "", perms: "r" }])}
      >
        <Plus size={14} /> Add entry
      </button>
    </>
  );
}
