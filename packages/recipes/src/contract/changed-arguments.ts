/** Arguments that their caller overwrites as soon as the call has returned. */
import { type ACL, acl, worldACL } from "@vivarium/client";

/** The text in every argument at the time of the call. */
export const ORIGINAL = "original";
/** The text that replaces it. It has the same length, so that it fits into the same buffer. */
export const MODIFIED = "modified";

/** Returns an ACL that grants everything to everyone, and whose second entry contains {@link ORIGINAL}. */
export function markedAcl(): ACL[] {
  return structuredClone([worldACL("cdrwa"), acl("digest", `${ORIGINAL}:digest`)]);
}

/** Replaces {@link ORIGINAL} with {@link MODIFIED} in place, in bytes and in the fields of objects and arrays. */
export function overwrite(value: unknown): void {
  if (value instanceof Uint8Array) value.set(Buffer.from(MODIFIED));
  else if (typeof value === "object" && value !== null) {
    for (const [key, field] of Object.entries(value)) {
      if (typeof field === "string") Object.assign(value, { [key]: field.replace(ORIGINAL, MODIFIED) });
      else overwrite(field);
    }
  }
}
