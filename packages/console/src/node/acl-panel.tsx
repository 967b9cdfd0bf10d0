import { Plus, X } from "lucide-preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { runInDialog } from "../components/dialog.tsx";
import { Loading } from "../components/loading.tsx";
import { attempt, notify } from "../components/notices.tsx";
import type { Task } from "../components/task.ts";
import { type AclEntry, readAcl, type Stat } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { useNavigationGuard } from "../navigation-guard.ts";
import { saveAcl } from "./save-acl.ts";
import { useRetry } from "./use-retry.ts";

const PERMISSIONS = { r: "read", w: "write", c: "create", d: "delete", a: "admin" } as const;
const SCHEMES = ["world", "digest", "auth", "sasl", "x509", "token", "ip"];

/** Shows and edits the ACL of a znode. */
export function AclPanel({ path, stat }: { readonly path: string; readonly stat: Stat }) {
  const [saved, setSaved] = useState<{ acl: readonly AclEntry[]; etag: string } | Error>();
  const [draft, setDraft] = useState<AclEntry[]>();
  const [isRecursive, setRecursive] = useState(false);
  const [isSaving, setSaving] = useState(false);
  const lastLoaded = useRef("");
  const discardCount = useRef(0);
  const discardDraft = () => {
    discardCount.current++;
    setDraft(undefined);
    setRecursive(false);
  };
  const load = async () => {
    try {
      const loaded = await readAcl(path);
      // A draft lasts as long as the ACL that it started from. The version alone does not show that: password hashes
      // are masked for some users, and another user must not save the masks.
      const text = JSON.stringify(loaded);
      if (text !== lastLoaded.current) discardDraft();
      lastLoaded.current = text;
      setSaved(loaded);
    } catch (error) {
      setSaved(error as Error);
    }
  };
  const { user } = signInStatus.value;
  useEffect(() => void load(), [path, stat.aversion, user]);
  useRetry(saved, load);
  const savedAcl = saved instanceof Error ? undefined : saved?.acl;
  useNavigationGuard("edit", draft !== undefined && JSON.stringify(draft) !== JSON.stringify(savedAcl));
  if (saved === undefined) return <Loading>Loading permissions…</Loading>;
  if (hasErrorCode(saved, "NOAUTH"))
    return <AclFrame>Viewing the ACL requires the read or admin permission on this node.</AclFrame>;
  if (saved instanceof Error) return <AclFrame>{saved.message}</AclFrame>;
  const entries = draft ?? saved.acl;
  const save = async (task?: Task) => {
    const countAtStart = discardCount.current;
    // An "auth" entry stands for the user who writes it.
    const isCancelled = () => discardCount.current !== countAtStart || signInStatus.peek().user !== user;
    setSaving(true);
    try {
      const edit = { path, acl: entries, czxid: stat.czxid, etag: saved.etag, isRecursive, isCancelled };
      const count = await saveAcl(edit, task);
      notify(count === 0 ? "Permissions saved." : `Permissions saved, including ${count} descendants.`);
    } finally {
      void load().then(() => setSaving(false));
    }
  };
  const startSaving = () =>
    isRecursive ? runInDialog(`Save the permissions below ${path}`, save) : void attempt(save);
  const change = (nth: number, entry: AclEntry | undefined) =>
    setDraft(entries.flatMap((old, at) => (at === nth ? (entry === undefined ? [] : [entry]) : [old])));
  return (
    <section class="panel" aria-label="Permissions">
      <header>
        <h2>Permissions</h2>
        <span class="spacer" />
        {draft === undefined ? (
          signInStatus.value.isWritable && (
            <button type="button" onClick={() => setDraft([...saved.acl])}>
              Edit
            </button>
          )
        ) : (
          <>
            <label>
              <input
                type="checkbox"
                checked={isRecursive}
                onChange={({ currentTarget }) => setRecursive(currentTarget.checked)}
              />{" "}
              Apply recursively
            </label>
            <button type="button" disabled={isSaving} onClick={discardDraft}>
              Cancel
            </button>
            <button type="button" class="primary" disabled={isSaving || entries.length === 0} onClick={startSaving}>
              Save
            </button>
          </>
        )}
      </header>
      <ul class="acl">
        {entries.map((entry, nth) => (
          <li key={nth}>
            {draft === undefined ? (
              <ShownEntry entry={entry} />
            ) : (
              <EntryForm entry={entry} onChange={(changed) => change(nth, changed)} />
            )}
          </li>
        ))}
      </ul>
      {draft !== undefined && (
        <button
          type="button"
          class="subtle"
          onClick={() => setDraft([...entries, { scheme: "digest", id: "", perms: "r" }])}
        >
          <Plus size={14} /> Add entry
        </button>
      )}
    </section>
  );
}

function AclFrame({ children }: { readonly children: string }) {
  return (
    <section class="panel" aria-label="Permissions">
      <header>
        <h2>Permissions</h2>
      </header>
      <p class="muted">{children}</p>
    </section>
  );
}

/** Spells out permission letters, such as "read, write". */
export function permissionsText(perms: string): string {
  const granted = Object.entries(PERMISSIONS).flatMap(([letter, name]) => (perms.includes(letter) ? [name] : []));
  return granted.length === 5 ? "all" : granted.join(", ") || "none";
}

function ShownEntry({ entry: { scheme, id, perms } }: { readonly entry: AclEntry }) {
  return (
    <>
      <span class="acl-id" title={id}>
        {`${scheme}:${id}`}
      </span>
      <span class="acl-permissions">{permissionsText(perms)}</span>
    </>
  );
}

interface EntryFormProps {
  readonly entry: AclEntry;
  /** Called with undefined when the entry is removed. */
  readonly onChange: (entry: AclEntry | undefined) => void;
}

function EntryForm({ entry, onChange }: EntryFormProps) {
  const { scheme, id, perms } = entry;
  const toggle = (letter: string) =>
    onChange({ ...entry, perms: perms.includes(letter) ? perms.replace(letter, "") : perms + letter });
  return (
    <>
      <select
        aria-label="Scheme"
        value={scheme}
        onChange={({ currentTarget: { value } }) =>
          onChange({ ...entry, scheme: value, id: value === "world" ? "anyone" : value === "auth" ? "" : id })
        }
      >
        {[...new Set([...SCHEMES, scheme])].map((schemeName) => (
          <option key={schemeName}>{schemeName}</option>
        ))}
      </select>
      <input
        aria-label="Id"
        value={id}
        placeholder={scheme === "digest" ? "user:hash" : ""}
        disabled={scheme === "world" || scheme === "auth"}
        onInput={({ currentTarget }) => onChange({ ...entry, id: currentTarget.value })}
      />
      <span class="checks">
        {Object.entries(PERMISSIONS).map(([letter, name]) => (
          <label key={letter}>
            <input type="checkbox" checked={perms.includes(letter)} onChange={() => toggle(letter)} /> {name}
          </label>
        ))}
      </span>
      <button type="button" class="subtle" aria-label="Remove entry" onClick={() => onChange(undefined)}>
        <X size={14} />
      </button>
    </>
  );
}
