/**
 * The caller may change or reuse an argument as soon as a call returns. Code that reads one later than that keeps a copy
 * from one of these functions instead. The contract suite of the recipes checks this for every public method.
 */
import { type ACL, OPEN_ACL_UNSAFE } from "@vivarium/core/protocol";
import type { Data } from "./request.ts";

/** Returns a copy of node data. */
export function copyData(data: Data): Data {
  return data instanceof Uint8Array ? Buffer.from(data) : data;
}

/** Returns a copy of an ACL. `OPEN_ACL_UNSAFE` is not copied, because the encoder recognizes it by its identity. */
export function copyAcl<List extends ACL[] | undefined>(acl: List): List {
  if (acl === undefined || acl === OPEN_ACL_UNSAFE) return acl;
  return acl.map(({ perms, id }) => ({ perms, id: { scheme: id?.scheme, id: id?.id } })) as List;
}

/** Returns a copy of validated options, including their ACL. Codecs, signals and callbacks are shared. */
export function copyOptions<Options extends { acl?: ACL[] | undefined }>(options: Options): Options {
  const copy = { ...options };
  // Inherited options are valid too.
  for (const name in options) copy[name] = options[name];
  return options.acl === undefined ? copy : { ...copy, acl: copyAcl(options.acl) };
}

/**
 * Returns a deep copy of plain objects, arrays, bytes, dates, maps and sets. Instances of other classes are shared,
 * because their private state cannot be copied. Encode a value instead if only its bytes are needed.
 */
export function copyValue<T>(value: T, copies = new Map<unknown, unknown>()): T {
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value) as T;
  // Buffer's own `slice` would not copy.
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value) as T;
  const prototype: unknown = Object.getPrototypeOf(value);
  const register = <Copy>(copy: Copy): Copy => {
    copies.set(value, copy);
    return copy;
  };
  if (prototype === Date.prototype) return new Date(Number(value)) as T;
  if (value instanceof Map && prototype === Map.prototype) {
    const map = register(new Map());
    for (const [key, item] of value) map.set(copyValue(key, copies), copyValue(item, copies));
    return map as T;
  }
  if (value instanceof Set && prototype === Set.prototype) {
    const set = register(new Set());
    for (const item of value) set.add(copyValue(item, copies));
    return set as T;
  }
  // A comparison with `Object.prototype` would miss the objects of another realm, as in Jest.
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null;
  if (!(isPlain || Array.isArray(value))) return value;
  const copy = register(
    Array.isArray(value) ? value.slice() : Object.setPrototypeOf({ ...value }, prototype as object),
  );
  for (const key of Object.keys(copy)) copy[key] = copyValue(copy[key], copies);
  return copy;
}
