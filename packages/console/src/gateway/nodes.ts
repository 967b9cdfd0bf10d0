/** Typed wrappers for the gateway's znode, children, ACL and multi endpoints. */

import { pathProblem } from "@vivarium/core/protocol";
import type { Responses, Stat } from "@vivarium/gateway/responses";
import { toBase64 } from "@vivarium/tree-sync";
import { withExplainedProblems } from "./error-messages.ts";
import { paced } from "./paced.ts";
import { hasErrorCode, type RequestOptions, request } from "./request.ts";

export type { Stat };

export interface Node {
  readonly path: string;
  readonly stat: Stat;
  /** The ETag for {@link writeNode}. It changes with the whole Stat, so use `stat.mzxid` to detect a change of the data. */
  readonly etag: string;
  /** Null for a node without data. */
  readonly data: Uint8Array | null;
}

export type Child = Responses["children"]["children"][number] & {
  /** True in a recursive listing if the user may not list this znode, so its descendants are missing. */
  readonly isUnreadable?: boolean;
};

export type AclEntry = Responses["acl"]["acl"][number];

/** Parses an ACL entry of a history response, for example "digest:anna:HASH:rw". */
export function aclEntryOf(text: string): AclEntry {
  const [scheme = "", ...rest] = text.split(":");
  return { scheme, id: rest.slice(0, -1).join(":"), perms: rest.at(-1) ?? "" };
}

export type Operation =
  | ({
      op: "create";
      path: string;
      kind?: "container";
      ttlMs?: number;
      sequential?: boolean;
      acl?: readonly AclEntry[];
    } & EncodedData)
  | ({ op: "set"; path: string; version?: number } & EncodedData)
  | { op: "delete"; path: string; version?: number };
export type EncodedData = Pick<Responses["nodes"], "text" | "base64">;

/** A page of this many names does not hold up a server that runs the gateway in its own process. */
const PAGE_NAMES = 10_000;
/** The largest page size that the gateway accepts. */
const MAX_PAGE_NAMES = 1_000_000;

/** Throws if a znode path is invalid. */
export function checkPath(path: string): void {
  const problem = pathProblem(path);
  if (problem !== undefined) throw new Error(`The path "${path}" is invalid: ${problem}.`);
}

/** Returns the URL for a znode. Throws if the path is invalid, because the browser would resolve "." and ".." in it. */
export function endpointUrl(kind: string, path: string): string {
  checkPath(path);
  return `/v1/${kind}${path.split("/").map(encodeURIComponent).join("/")}`;
}

/**
 * Reads the JSON of an endpoint.
 * @param options `path` is the znode, for an endpoint that takes one
 */
export async function getJson<Endpoint extends keyof Responses>(
  endpoint: Endpoint,
  { path, ...options }: Pick<RequestOptions, "query" | "signal"> & { readonly path?: string } = {},
): Promise<Responses[Endpoint]> {
  const address = path === undefined ? `/v1/${endpoint}` : endpointUrl(endpoint, path);
  return withExplainedProblems(await (await request("GET", address, options)).json());
}

export const childOf = (parent: string, name: string): string => `${parent === "/" ? "" : parent}/${name}`;
export const nameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

export async function readNode(path: string, signal?: AbortSignal): Promise<Node> {
  const response = await request("GET", endpointUrl("nodes", path), {
    headers: { accept: "application/json" },
    signal,
  });
  const { stat, ...encoded } = (await response.json()) as Responses["nodes"];
  return { path, stat, etag: response.headers.get("etag") ?? "", data: bytesOf(encoded) };
}

/** Reads a znode with its lifetime, which is missing if the server hides it. */
export const readWithLifetime = (path: string, signal: AbortSignal): Promise<Responses["nodes"]> =>
  getJson("nodes", { path, query: { lifetime: true }, signal });

/** Sets the data of a znode. Fails with BADVERSION if the data has changed since the read that returned `etag`. */
export async function writeNode(path: string, bytes: Uint8Array, etag: string): Promise<void> {
  await request("PUT", endpointUrl("nodes", path), { bytes, headers: { "if-match": etag } });
}

export interface NewNode {
  readonly bytes: Uint8Array;
  readonly kind: "persistent" | "container";
  readonly ttlMs: number | undefined;
  /** Whether the server appends a sequence number to the name. */
  readonly isSequential: boolean;
  /** The ACL of the znode and of its missing parents. */
  readonly acl: readonly AclEntry[];
  /** The ancestors to create, parents first. */
  readonly missingParents: readonly string[];
}

/** Creates a znode and its missing parents in one transaction, so none exists without its ACL. Returns its path. */
export async function createNode(path: string, node: NewNode): Promise<string> {
  const { bytes, kind, ttlMs, isSequential, acl, missingParents } = node;
  // The name of a sequential node may be empty, because the server appends the number.
  checkPath(isSequential ? `${path}0000000000` : path);
  const operations: Operation[] = [
    ...missingParents.map((parent) => ({ op: "create" as const, path: parent, acl })),
    {
      op: "create",
      path,
      acl,
      base64: toBase64(bytes),
      sequential: isSequential,
      ...(kind === "container" && { kind }),
      ...(ttlMs !== undefined && { ttlMs }),
    },
  ];
  const response = await request("POST", "/v1/multi", { json: { operations } });
  const { results } = (await response.json()) as Responses["multi"];
  return results.at(-1)?.path ?? path;
}

export async function deleteNode(path: string, recursive: boolean): Promise<void> {
  await request("DELETE", endpointUrl("nodes", path), { query: { recursive } });
}

/** Lists all children of a znode, in any order. The list reflects all transactions up to the returned `zxid`. */
export async function listNames(path: string): Promise<{ names: string[]; zxid: number }> {
  const response = await paced(() => request("GET", endpointUrl("children", path), { query: { limit: PAGE_NAMES } }));
  const { children, next } = (await response.json()) as Responses["children"];
  const zxid = Number(response.headers.get("zookeeper-zxid"));
  if (next === undefined) return { names: children.map(({ name }) => name), zxid };
  // In order of name, the gateway may have to read the whole list again for each page.
  const names = await allNames(path, { order: "created", limit: PAGE_NAMES }).catch((error) => {
    if (!hasErrorCode(error, "UNIMPLEMENTED")) throw error;
    return allNames(path, { limit: MAX_PAGE_NAMES });
  });
  return { names, zxid };
}

async function allNames(path: string, options: Pick<ListOptions, "order" | "limit">): Promise<string[]> {
  const names: string[] = [];
  for await (const page of listPages(path, { recursive: false, include: "names", ...options })) {
    for (const { name } of page) names.push(name);
  }
  return names;
}

export interface ListOptions {
  readonly recursive: boolean;
  readonly include: "names" | "stat" | "data" | "acl" | "lifetime";
  readonly order?: "name" | "created";
  readonly limit?: number;
  readonly signal?: AbortSignal;
}

/** Yields the children or descendants of a znode page by page, parents first. */
export async function* listPages(path: string, { signal, ...query }: ListOptions): AsyncGenerator<Child[], void, void> {
  for (let after = ""; ;) {
    const page = await paced(() => getJson("children", { path, query: { limit: 1000, ...query, after }, signal }), {
      signal,
    });
    const unreadable = new Set(page.unreadable);
    yield page.children.map((child) => (unreadable.has(child.name) ? { ...child, isUnreadable: true } : child));
    if (page.next === undefined) return;
    after = page.next;
  }
}

/** Applies the operations atomically. */
export async function multi(operations: readonly Operation[]): Promise<void> {
  await request("POST", "/v1/multi", { json: { operations } });
}

export async function readAcl(path: string, signal?: AbortSignal): Promise<{ acl: readonly AclEntry[]; etag: string }> {
  const response = await request("GET", endpointUrl("acl", path), { signal });
  const { acl } = (await response.json()) as Responses["acl"];
  return { acl, etag: response.headers.get("etag") ?? "*" };
}

/** Returns the new ETag. */
export async function writeAcl(path: string, acl: readonly AclEntry[], etag = "*"): Promise<string> {
  const response = await request("PUT", endpointUrl("acl", path), { json: { acl }, headers: { "if-match": etag } });
  return response.headers.get("etag") ?? "*";
}

export function bytesOf({ text, base64 }: EncodedData): Uint8Array | null {
  if (text !== undefined) return new TextEncoder().encode(text);
  return base64 === undefined ? null : Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** Encodes data as the gateway does: as text if it is valid UTF-8, otherwise as Base64. */
export function encodeData(bytes: Uint8Array | null): EncodedData {
  if (bytes === null) return {};
  try {
    return { text: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes) };
  } catch {
    return { base64: toBase64(bytes) };
  }
}
