/** The text form of a position in a listing of children. Callers treat it as opaque, and may store it. */

/** A position in a listing. It consists of replicated values only, so it is valid on every server of the cluster. */
export interface ChildrenPosition {
  /** Identifies the parent, because another node may later take its path. */
  readonly parentCzxid: number;
  /** Children that were created after this zxid are not part of the listing. */
  readonly maxCzxid: number;
  /** The czxid and name of the last child that was listed. */
  readonly czxid: number;
  readonly name: string;
}

const FORMAT = /^1\.([0-9a-f]{1,14})\.([0-9a-f]{1,14})\.([0-9a-f]{1,14})\.([\w-]+)\.[0-9a-f]{1,8}$/;

/** Returns a string that needs no escaping in a URL. @param path the parent's path, including the chroot */
export function formatCursor(path: string, { parentCzxid, maxCzxid, czxid, name }: ChildrenPosition): string {
  const zxids = [parentCzxid, maxCzxid, czxid].map((zxid) => zxid.toString(16));
  const fields = `1.${zxids.join(".")}.${Buffer.from(name).toString("base64url")}`;
  return `${fields}.${checksumOf(`${path} ${fields}`).toString(16)}`;
}

/** Returns undefined if the text is not a cursor, has been damaged, or belongs to another path. */
export function parseCursor(path: string, cursor: string): ChildrenPosition | undefined {
  const fields = FORMAT.exec(cursor);
  if (fields === null) return undefined;
  const zxids = fields.slice(1, 4).map((hex) => Number.parseInt(hex, 16));
  const [parentCzxid, maxCzxid, czxid] = zxids as [number, number, number];
  const position = { parentCzxid, maxCzxid, czxid, name: Buffer.from(fields[4] as string, "base64url").toString() };
  return zxids.every(Number.isSafeInteger) && formatCursor(path, position) === cursor ? position : undefined;
}

/** FNV-1a. It detects mistakes only: the server checks the caller's permissions for every page. */
function checksumOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}
