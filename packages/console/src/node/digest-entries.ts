/** Turns the digest entries of the ACL editor into IDs of the form "user:hash". */
import type { Responses } from "@vivarium/gateway/responses";
import { toBase64 } from "@vivarium/tree-sync";
import type { AclEntry } from "../gateway/nodes.ts";

export type DigestAlgorithm = NonNullable<Responses["acl-preview"]["digestAlgorithm"]>;

/** An entry in the editor. If it has a `secret`, its `id` is only the user name. */
export interface EditedEntry extends AclEntry {
  /** A password or a hash, as typed. */
  readonly secret?: string;
  /** What the user says that a secret with the form of a hash is. */
  readonly secretKind?: "password" | "hash";
}

/** The Base64 lengths of MD5, SHA-1, SHA-224, SHA-256, SHA-384 and SHA-512, with their padding. */
const HASH_FORMS = ["22==", "27=", "38==", "43=", "64", "86=="];

/** Whether a secret has the form of a hash. So do generated passwords, so only the user can tell. */
export function mayBeHash(secret: string): boolean {
  const [, digits, padding] = /^([A-Za-z0-9+/]+)(=*)$/.exec(secret.trim()) ?? [];
  return HASH_FORMS.includes(`${digits?.length}${padding}`);
}

/**
 * Returns the ACL to store, which contains no password.
 * @throws Error if a digest entry is incomplete, or has the hash of another algorithm
 */
export async function hashSecrets(entries: readonly EditedEntry[], algorithm: DigestAlgorithm): Promise<AclEntry[]> {
  const idOf = async ({ id, secret, secretKind }: EditedEntry): Promise<string> => {
    if (secret === undefined) return id;
    const refusal = (reason: string) => new Error(`Nothing was saved: ${reason}.`);
    if (id === "" || secret === "") throw refusal("enter a user name and a password or hash for each digest entry");
    if (id !== id.trim()) throw refusal(`remove the spaces around the user name "${id}"`);
    const { hashFunctions } = await import("./hash-functions.ts");
    const computed = toBase64(hashFunctions[algorithm](new TextEncoder().encode(`${id}:${secret}`)));
    if (!mayBeHash(secret) || secretKind === "password") return `${id}:${computed}`;
    if (secretKind === undefined) throw refusal(`select whether the text for ${id} is a password or a hash`);
    if (secret.trim().length === computed.length) return `${id}:${secret.trim()}`;
    throw refusal(`the hash for ${id} is not a ${algorithm.toUpperCase()} hash. Enter the password instead`);
  };
  return Promise.all(
    entries.map(async (entry) => ({ scheme: entry.scheme, id: await idOf(entry), perms: entry.perms })),
  );
}
