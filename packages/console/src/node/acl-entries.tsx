/** Shows and edits the entries of an ACL. */
import { X } from "lucide-preact";
import { useId, useRef } from "preact/hooks";
import type { AclEntry } from "../gateway/nodes.ts";
import { type EditedEntry, mayBeHash } from "./digest-entries.ts";

const PERMISSIONS = { r: "read", w: "write", c: "create", d: "delete", a: "admin" } as const;
const SCHEMES = ["world", "digest", "auth", "sasl", "x509", "token", "ip"];

/** Spells out permission letters, such as "read, write". */
export function permissionsText(perms: string): string {
  const granted = Object.entries(PERMISSIONS).flatMap(([letter, name]) => (perms.includes(letter) ? [name] : []));
  return granted.length === 5 ? "all" : granted.join(", ") || "none";
}

export function AclList({ acl }: { readonly acl: readonly AclEntry[] }) {
  return (
    <ul class="acl">
      {acl.map(({ scheme, id, perms }, nth) => (
        <li key={nth}>
          <span class="acl-id" title={id}>
            {`${scheme}:${id}`}
          </span>
          <span class="acl-permissions">{permissionsText(perms)}</span>
        </li>
      ))}
    </ul>
  );
}

interface EntryFormProps {
  readonly entry: EditedEntry;
  /** Called with undefined when the entry is removed. */
  readonly onChange: (entry: EditedEntry | undefined) => void;
}

function withScheme({ scheme: old, id, perms }: EditedEntry, scheme: string): EditedEntry {
  if (scheme === "digest") return { scheme, id: "", secret: "", perms };
  const keepsId = scheme !== "auth" && old !== "world" && old !== "digest";
  return { scheme, id: scheme === "world" ? "anyone" : keepsId ? id : "", perms };
}

export function EntryForm({ entry, onChange }: EntryFormProps) {
  const { scheme, id, perms } = entry;
  const toggle = (letter: string) =>
    onChange({ ...entry, perms: perms.includes(letter) ? perms.replace(letter, "") : perms + letter });
  return (
    <li class="acl-entry">
      <select
        aria-label="Scheme"
        value={scheme}
        onChange={({ currentTarget }) => onChange(withScheme(entry, currentTarget.value))}
      >
        {[...new Set([...SCHEMES, scheme])].map((schemeName) => (
          <option key={schemeName}>{schemeName}</option>
        ))}
      </select>
      {scheme === "digest" ? (
        <DigestFields entry={entry} onChange={onChange} />
      ) : (
        <input
          aria-label="Id"
          value={id}
          disabled={scheme === "world" || scheme === "auth"}
          onInput={({ currentTarget }) => onChange({ ...entry, id: currentTarget.value })}
        />
      )}
      <span class="checks">
        {Object.entries(PERMISSIONS).map(([letter, name]) => (
          <label key={letter}>
            <input type="checkbox" checked={perms.includes(letter)} onChange={() => toggle(letter)} /> {name}
          </label>
        ))}
        <button type="button" class="subtle" aria-label="Remove entry" onClick={() => onChange(undefined)}>
          <X size={14} />
        </button>
      </span>
    </li>
  );
}

const SECRET_KINDS = [
  ["hash", "Hash"],
  ["password", "Password"],
] as const;

/** A stored hash covers the user name, so a change of either field replaces it. */
function DigestFields({ entry, onChange }: EntryFormProps) {
  const { scheme, id, perms, secret, secretKind } = entry;
  const user = id.replace(/:.*/s, "");
  const secretField = useRef<HTMLInputElement>(null);
  const groupName = useId();
  // A user name has no colon, so "user:password" can be typed or pasted in one piece.
  const changeUser = (text: string) => {
    const colon = text.indexOf(":");
    if (colon === -1) return onChange({ ...entry, id: text, secret: secret ?? "" });
    onChange({ scheme, perms, id: text.slice(0, colon), secret: text.slice(colon + 1) });
    secretField.current?.focus();
  };
  return (
    <>
      <input
        aria-label="Id"
        placeholder="user"
        autoComplete="off"
        value={user}
        onInput={({ currentTarget }) => changeUser(currentTarget.value)}
      />
      <input
        ref={secretField}
        type="password"
        aria-label="Password or hash"
        placeholder={secret === undefined ? "unchanged" : "password or hash"}
        autoComplete="new-password"
        value={secret ?? ""}
        onInput={({ currentTarget }) => onChange({ scheme, perms, id: user, secret: currentTarget.value })}
      />
      {mayBeHash(secret ?? "") && (
        <span class="checks secret-kind" role="radiogroup" aria-labelledby={groupName}>
          <span id={groupName}>This looks like a hash. What is it?</span>
          {SECRET_KINDS.map(([kind, label]) => (
            <label key={kind}>
              <input
                type="radio"
                name={groupName}
                checked={secretKind === kind}
                onChange={() => onChange({ ...entry, secretKind: kind })}
              />{" "}
              {label}
            </label>
          ))}
        </span>
      )}
    </>
  );
}
