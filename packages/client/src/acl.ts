/** Helpers that build ACL entries. For predefined ACLs, see `OPEN_ACL_UNSAFE` and `CREATOR_ALL_ACL`. */
import { createHash } from "node:crypto";
import { type ACL, ANYONE, Perms, permsOf } from "@vivarium/core/protocol";
import { ClientOptionError } from "./errors.ts";

/**
 * Converts permission letters to a `Perms` bit mask.
 * @param letters Any of "cdrwa": create, delete, read, write, admin.
 * @throws {@link ClientOptionError} for any other letter.
 */
export function parsePerms(letters: string): number {
  const perms = permsOf(letters);
  if (perms === undefined)
    throw new ClientOptionError(`invalid permissions "${letters}": use only the letters "cdrwa"`);
  return perms;
}

/**
 * Creates an ACL entry for any scheme.
 * @param perms A `Perms` bit mask or letters from "cdrwa". Default: all permissions.
 * @example
 * await zk.create("/orders", null, { acl: [acl("sasl", "alice", "crw"), worldAcl("r")] });
 */
export function acl(scheme: string, id: string, perms: number | string = Perms.ALL): ACL {
  return { perms: typeof perms === "number" ? perms : parsePerms(perms), id: { scheme, id } };
}

/**
 * Creates an ACL entry for `world:anyone`, which matches every client.
 * @param perms A `Perms` bit mask or letters from "cdrwa".
 */
export function worldAcl(perms: number | string): ACL {
  return acl(ANYONE.scheme ?? "world", ANYONE.id ?? "anyone", perms);
}

/**
 * Creates an ACL entry for clients that authenticate with `addAuth("digest", "user:password")`.
 * @param perms A `Perms` bit mask or letters from "cdrwa". Default: all permissions.
 * @example
 * await zk.addAuth("digest", "alice:secret");
 * await zk.create("/private", "data", { acl: [digestAcl("alice", "secret")] });
 */
export function digestAcl(user: string, password: string, perms: number | string = Perms.ALL): ACL {
  return acl("digest", digestId(user, password), perms);
}

/**
 * Creates an ACL entry for clients that connect from an IP address or range.
 * @param address An address or CIDR range, such as "10.0.0.1", "10.0.0.0/8" or "fd00::/8".
 * @param perms A `Perms` bit mask or letters from "cdrwa". Default: all permissions.
 */
export function ipAcl(address: string, perms: number | string = Perms.ALL): ACL {
  return acl("ip", address, perms);
}

/** Returns the ACL id that the digest scheme uses for a user: "user:base64(sha1(user:password))". */
export function digestId(user: string, password: string): string {
  return `${user}:${createHash("sha1").update(`${user}:${password}`).digest("base64")}`;
}
