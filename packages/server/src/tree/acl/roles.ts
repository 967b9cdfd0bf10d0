import { type BorrowedBytes, utf8Read } from "@vivarium/core/jute";
import { type ACL, type Id, Perms, pathProblem, permsOf } from "@vivarium/core/protocol";
import { PathMap } from "../maps/path-map.ts";

/** One path of a role. */
export interface Rule {
  readonly role: string;
  readonly path: string;
  /** A bitmask of Perms. */
  readonly perms: number;
  readonly members: readonly Id[];
  /** The members as an ACL, shared by all rules of a role. */
  readonly acl: readonly ACL[];
}

/** A node in the trie of rule paths. */
interface Branch {
  /** Rules for this node alone (`here`), and for this node and its descendants (`below`). */
  readonly here: Rule[];
  readonly below: Rule[];
  readonly named: PathMap<Branch>;
  /** Wildcard segments, with the text before and after the `*`. */
  readonly wildcards: { readonly start: string; readonly end: string; readonly branch: Branch }[];
}

/**
 * Role-based access control by path. Roles are stored in the node /zookeeper/roles, so all servers of an ensemble share
 * them; without that node there are no roles. With roles, a request needs its permission from both the node's ACL and a
 * role.
 *
 *   { "developers": { "members": ["sasl:alice", "token:groups=dev"],
 *                     "paths": { "/": "r", "/apps/dev-*": "r", "/apps/web/**": "cdrwa" } } }
 *
 * A path matches a single node. Each segment may contain one `*`, which matches any characters. A final `**` segment
 * matches the preceding node and all its descendants.
 *
 * Invariant: the cost of a lookup grows with the depth of the path, not with the number of roles.
 */
export class Roles {
  readonly #top = newBranch();
  readonly size: number;

  private constructor(roles: ReadonlyMap<string, readonly Rule[]>) {
    this.size = roles.size;
    for (const rules of roles.values()) for (const rule of rules) this.#add(rule);
  }

  /** Grants nothing. It is the fallback when the stored definition cannot be parsed. */
  static readonly none = new Roles(new Map());

  /** @throws RolesError describing the problem and its location */
  static parse(data: BorrowedBytes | null): Roles {
    return new Roles(readRoles(data === null ? "" : utf8Read(data, 0, data.length)));
  }

  /** Returns all rules that match a path. */
  rulesFor(path: string): Rule[] {
    const matches: Rule[] = [];
    let branches = [this.#top];
    for (const name of namesOf(path)) {
      if (branches.length === 0) break;
      for (const { below } of branches) for (const rule of below) matches.push(rule);
      branches = branches.flatMap((branch) => matchingBranches(branch, name));
    }
    for (const { below, here } of branches) {
      for (const rule of below) matches.push(rule);
      for (const rule of here) matches.push(rule);
    }
    return matches;
  }

  #add(rule: Rule): void {
    const names = namesOf(rule.path);
    const isDeep = names.at(-1) === "**";
    let branch = this.#top;
    for (const name of isDeep ? names.slice(0, -1) : names) branch = childOf(branch, name);
    (isDeep ? branch.below : branch.here).push(rule);
  }
}

/** An invalid role definition. */
export class RolesError extends Error {
  override readonly name = "RolesError";
}

function newBranch(): Branch {
  return { here: [], below: [], named: new PathMap(), wildcards: [] };
}

/**
 * Splits a path into segments. Both "/" and "" mean the root and have none, so that they do not match the rules for the
 * root's children.
 */
function namesOf(path: string): string[] {
  return path === "/" || path === "" ? [] : path.slice(1).split("/");
}

function childOf({ named, wildcards }: Branch, name: string): Branch {
  const star = name.indexOf("*");
  if (star === -1) {
    const child = named.get(name) ?? newBranch();
    named.set(name, child);
    return child;
  }
  const [start, end] = [name.slice(0, star), name.slice(star + 1)];
  const existing = wildcards.find((wildcard) => wildcard.start === start && wildcard.end === end);
  if (existing !== undefined) return existing.branch;
  const branch = newBranch();
  wildcards.push({ start, end, branch });
  return branch;
}

/** Returns the child branches that match a path segment. */
function matchingBranches({ named, wildcards }: Branch, name: string): Branch[] {
  const exact = named.get(name);
  const matches = exact === undefined ? [] : [exact];
  for (const { start, end, branch } of wildcards) {
    if (name.length >= start.length + end.length && name.startsWith(start) && name.endsWith(end)) matches.push(branch);
  }
  return matches;
}

// Parsing

function readRoles(text: string): Map<string, Rule[]> {
  let roles: unknown;
  try {
    roles = JSON.parse(text);
  } catch (error) {
    throw new RolesError(`it is not JSON: ${(error as Error).message}`);
  }
  if (!isObject(roles))
    throw new RolesError('it must be an object of roles: {"developers": {"members": [], "paths": {}}}');
  return new Map(Object.entries(roles).map(([role, entry]) => [role, readRole(role, entry)]));
}

function readRole(role: string, entry: unknown): Rule[] {
  const { members, paths, ...others } = isObject(entry) ? entry : {};
  const [unknownKey] = Object.keys(others);
  if (unknownKey !== undefined)
    throw new RolesError(`role ${role}: unknown key "${unknownKey}"; expected "members" and "paths"`);
  if (!Array.isArray(members)) throw new RolesError(`role ${role}: "members" must be a list, such as ["sasl:alice"]`);
  if (!isObject(paths)) throw new RolesError(`role ${role}: "paths" must be an object, such as {"/app/**": "rw"}`);
  const ids = members.map((member) => readMember(role, member));
  const acl = ids.map((id) => ({ perms: Perms.ALL, id }));
  return Object.entries(paths).map(([path, letters]) => {
    const problem = pathProblem(path) ?? starProblem(path);
    if (problem !== undefined) throw new RolesError(`role ${role}: path "${path}": ${problem}`);
    const perms = typeof letters === "string" ? permsOf(letters) : undefined;
    if (perms === undefined) throw new RolesError(`role ${role}: "${path}" needs permissions, letters of "cdrwa"`);
    return { role, path, perms, members: ids, acl };
  });
}

function readMember(role: string, member: unknown): Id {
  if (typeof member !== "string")
    throw new RolesError(`role ${role}: a member is not a valid identity; use a string such as "sasl:alice"`);
  const [, scheme, id] = /^(\w+):(.+)$/s.exec(member) ?? [];
  if (scheme === undefined || id === undefined || scheme === "auth" || scheme === "super") {
    throw new RolesError(
      `role ${role}: member "${member}" is not a valid identity; write it as in an ACL: sasl:alice, world:anyone`,
    );
  }
  return { scheme, id };
}

function starProblem(path: string): string | undefined {
  const names = namesOf(path);
  if (names.at(-1) === "**") names.pop();
  const isUnclear = names.some((name) => name.indexOf("*") !== name.lastIndexOf("*"));
  return isUnclear ? "a name may have one star, and ** stands alone at the end" : undefined;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
