// biome-ignore-all lint/complexity/noArguments: surplus arguments must be rejected.
/** Helpers that build ACL entries. For predefined ACLs, see `OPEN_ACL_UNSAFE` and `CREATOR_ALL_ACL`. */
import { createHash } from "node:crypto";
import { type ACL, ANYONE, Perms, permsOf } from "@vivarium/core/protocol";
import { ClientOptionError } from "./errors.ts";
import { STRING, type ValueType } from "./known-options.ts";
import { argumentError, callError, signature, throwIfError } from "./signatures.ts";

const PARSE_PERMS = signature('parsePerms("cdrwa")', 1);
const ACL_CALL = signature('acl("sasl", "alice", "crw")', 3);
const WORLD_ACL = signature('worldACL("r")', 1);
const DIGEST_ACL = signature('digestACL("alice", "secret", "crw")', 3);
const IP_ACL = signature('ipACL("10.0.0.0/8", "r")', 2);
const DIGEST_ID = signature('digestId("alice", "secret")', 2);

const PERMS: ValueType = {
  expected: 'a Perms bit mask or letters from "cdrwa"',
  accepts: (perms) => typeof perms === "string" || Number.isInteger(perms),
};
const USER: ValueType = {
  expected: 'a name without ":"',
  accepts: (user) => typeof user === "string" && !user.includes(":"),
};

/**
 * Converts permission letters to a `Perms` bit mask.
 * @param letters Any of "cdrwa": create, delete, read, write, admin.
 * @throws {@link ClientOptionError} for any other letter.
 */
export function parsePerms(letters: string): number {
  throwIfError(argumentError(PARSE_PERMS, "the argument", letters, STRING));
  const perms = permsOf(letters);
  if (perms === undefined)
    throw new ClientOptionError(`invalid permissions "${letters}": use only the letters "cdrwa"`);
  return perms;
}

/**
 * Creates an ACL entry for any scheme.
 * @param perms A `Perms` bit mask or letters from "cdrwa". Default: all permissions.
 * @example
 * await zk.create("/orders", null, { acl: [acl("sasl", "alice", "crw"), worldACL("r")] });
 */
export function acl(scheme: string, id: string, perms: number | string = Perms.ALL): ACL {
  throwIfError(callError(ACL_CALL, arguments.length));
  throwIfError(argumentError(ACL_CALL, "the scheme", scheme, STRING));
  throwIfError(argumentError(ACL_CALL, "the id", id, STRING));
  throwIfError(argumentError(ACL_CALL, "perms", perms, PERMS));
  return { perms: typeof perms === "number" ? perms : parsePerms(perms), id: { scheme, id } };
}

/**
 * Creates an ACL entry for `world:anyone`, which matches every client.
 * @param perms A `Perms` bit mask or letters from "cdrwa".
 */
export function worldACL(perms: number | string): ACL {
  throwIfError(callError(WORLD_ACL, arguments.length));
  throwIfError(argumentError(WORLD_ACL, "perms", perms, PERMS));
  return acl(ANYONE.scheme ?? "world", ANYONE.id ?? "anyone", perms);
}

/**
 * Creates an ACL entry for clients that authenticate with `addAuth("digest", "user:password")`.
 * @param perms A `Perms` bit mask or letters from "cdrwa". Default: all permissions.
 * @example
 * await zk.addAuth("digest", "alice:secret");
 * await zk.create("/private", "data", { acl: [digestACL("alice", "secret")] });
 */
export function digestACL(user: string, password: string, perms: number | string = Perms.ALL): ACL {
  throwIfError(callError(DIGEST_ACL, arguments.length));
  throwIfError(argumentError(DIGEST_ACL, "the user", user, USER));
  throwIfError(argumentError(DIGEST_ACL, "the password", password, STRING));
  throwIfError(argumentError(DIGEST_ACL, "perms", perms, PERMS));
  return acl("digest", digestId(user, password), perms);
}

/**
 * Creates an ACL entry for clients that connect from an IP address or range.
 * @param address An address or CIDR range, such as "10.0.0.1", "10.0.0.0/8" or "fd00::/8".
 * @param perms A `Perms` bit mask or letters from "cdrwa". Default: all permissions.
 */
export function ipACL(address: string, perms: number | string = Perms.ALL): ACL {
  throwIfError(callError(IP_ACL, arguments.length));
  throwIfError(argumentError(IP_ACL, "the address", address, STRING));
  throwIfError(argumentError(IP_ACL, "perms", perms, PERMS));
  return acl("ip", address, perms);
}

/** Returns the ACL id that the digest scheme uses for a user: "user:base64(sha1(user:password))". */
export function digestId(user: string, password: string): string {
  throwIfError(callError(DIGEST_ID, arguments.length));
  throwIfError(argumentError(DIGEST_ID, "the user", user, STRING));
  throwIfError(argumentError(DIGEST_ID, "the password", password, STRING));
  return `${user}:${createHash("sha1").update(`${user}:${password}`).digest("base64")}`;
}
