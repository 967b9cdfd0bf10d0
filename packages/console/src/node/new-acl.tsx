/** Chooses the ACL of new znodes. ZooKeeper does not inherit ACLs, so a child of a protected znode would be open. */
import { parentOf, pathProblem } from "@vivarium/core/protocol";
import { useState } from "preact/hooks";
import { Loading } from "../components/loading.tsx";
import { usePolled } from "../components/use-polled.ts";
import { type AclEntry, readAcl } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { permissionsText } from "./acl-entries.tsx";
import { isMasked } from "./save-acl.ts";

const OPEN_ACL: readonly AclEntry[] = [{ scheme: "world", id: "anyone", perms: "rwcda" }];
/** The server replaces `auth` with the caller's identities, and refuses it if the caller has none. */
export const OWN_ACL: readonly AclEntry[] = [{ scheme: "auth", id: "", perms: "rwcda" }];
const POLL_INTERVAL_MS = 3000;

/** The nearest existing ancestor of a new znode. */
interface Ancestor {
  readonly path: string;
  /** Undefined if the user may not read it. */
  readonly acl: readonly AclEntry[] | undefined;
  /** The paths between this ancestor and the new znode, parents first. */
  readonly missingParents: readonly string[];
}

async function findAncestor(parent: string, signal: AbortSignal): Promise<Ancestor> {
  const missingParents: string[] = [];
  for (let path = parent; ; path = parentOf(path)) {
    try {
      return { path, acl: (await readAcl(path, signal)).acl, missingParents };
    } catch (error) {
      if (hasErrorCode(error, "NOAUTH")) return { path, acl: undefined, missingParents };
      if (!hasErrorCode(error, "NONODE") || path === "/") throw error;
      missingParents.unshift(path);
    }
  }
}

export type AclChoiceName = "parent" | "own" | "open";

interface Choice {
  readonly name: AclChoiceName;
  readonly label: string;
  readonly acl: readonly AclEntry[];
}

const isOpen = (acl: readonly AclEntry[]): boolean =>
  acl.some(({ scheme, perms }) => scheme === "world" && perms.length === 5);

/** Returns the possible ACLs, the best one first. */
function choicesFor({ path, acl = [] }: Ancestor, identity: string | null): Choice[] {
  const choices: Choice[] = [];
  // An entry without permissions can be the marker of a temporary ACL, which must not spread.
  const granting = acl.filter(({ perms }) => perms !== "");
  const isUsable = granting.length > 0 && !granting.some(isMasked);
  if (isUsable) choices.push({ name: "parent", label: `Same as ${path}`, acl: granting });
  if (identity !== null) choices.push({ name: "own", label: `Only you (${identity})`, acl: OWN_ACL });
  if (!(isUsable && isOpen(granting))) choices.push({ name: "open", label: "Open to everyone", acl: OPEN_ACL });
  return choices;
}

export interface NewAcl {
  /** Undefined while it is being read. */
  readonly ancestor: Ancestor | undefined;
  readonly problem: string | undefined;
  readonly choices: readonly Choice[];
  /** Undefined until the ancestor is known. If only the open ACL is left, the user must select it. */
  readonly chosen: Choice | undefined;
  readonly choose: (name: AclChoiceName) => void;
}

/** Holds the choice of an ACL for a new znode at `path`, and for its missing parents. */
export function useNewAcl(path: string, initial?: AclChoiceName): NewAcl {
  const { user, certificate } = signInStatus.value;
  // An invalid path is reported when the user submits it.
  const parent = pathProblem(`${path}0`) === undefined ? parentOf(path) : "/";
  const polled = usePolled(`${user} ${parent}`, POLL_INTERVAL_MS, (signal) => findAncestor(parent, signal));
  const [chosenName, choose] = useState(initial);
  const { value: ancestor, problem } = polled.isLoading ? { value: undefined, problem: undefined } : polled;
  const choices = ancestor === undefined ? [] : choicesFor(ancestor, user ?? certificate);
  const chosen = choices.find(({ name }) => name === chosenName) ?? choices.find(({ name }) => name !== "open");
  return { ancestor, problem, choices, chosen, choose };
}

export function NewAclField({ legend, ancestor, problem, choices, chosen, choose }: NewAcl & { legend: string }) {
  if (ancestor === undefined) {
    if (problem === undefined) return <Loading>Reading the permissions of the parent…</Loading>;
    return <p class="problem">Cannot read the permissions of the parent: {problem}</p>;
  }
  const isOffered = (wanted: AclChoiceName) => choices.some(({ name }) => name === wanted);
  const world = chosen?.acl.filter(({ scheme }) => scheme === "world") ?? [];
  return (
    <fieldset>
      <legend>{legend}</legend>
      {!isOffered("parent") && (
        <small>
          The ACL of {ancestor.path} cannot be copied, because{" "}
          {ancestor.acl?.some(isMasked) ? "its password hashes are hidden from you" : "you may not read it"}.
          {!isOffered("own") && " Sign in to restrict access to your own identity."}
        </small>
      )}
      {choices.map(({ name, label, acl }) => (
        <label key={name}>
          <input type="radio" name="acl" checked={name === chosen?.name} onChange={() => choose(name)} /> {label}{" "}
          {name === "parent" && <small>{acl.map(entryText).join("; ")}</small>}
        </label>
      ))}
      {world.length > 0 && (
        <p class="conflict" role="status">
          {isOpen(world)
            ? "Open to everyone: any client can read it, change it and set its permissions."
            : `Everyone gets these permissions: ${permissionsText(world.map(({ perms }) => perms).join(""))}.`}
        </p>
      )}
    </fieldset>
  );
}

/** Formats an entry without its password hash, such as "digest:anna (read, write)". */
const entryText = ({ scheme, id, perms }: AclEntry): string =>
  `${scheme}:${scheme === "digest" ? id.replace(/:.*/, "") : id} (${permissionsText(perms)})`;
