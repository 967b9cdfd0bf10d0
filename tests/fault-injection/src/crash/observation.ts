/** Reads a subtree from a server and compares it with a model. */
import { decode } from "@vivarium/core/jute";
import {
  ErrorCode,
  GetChildren2Response,
  GetDataResponse,
  OpCode,
  type Stat,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import type { CheckingClient } from "../support/checking-client.ts";
import { type InferredZxids, type Model, statDifference } from "./model.ts";

export interface SeenNode {
  readonly data: Uint8Array;
  readonly stat: Stat;
}
export type Observation = ReadonlyMap<string, SeenNode>;

/** Reads a znode and all its descendants. */
export async function observe(client: CheckingClient, root: string): Promise<Observation> {
  const seen = new Map<string, SeenNode>();
  let level = [root];
  while (level.length > 0) {
    const read = await Promise.all(level.map((path) => observeNode(client, path)));
    level = [];
    for (const { path, data, stat, children } of read) {
      seen.set(path, { data, stat });
      for (const child of children) level.push(`${path}/${child}`);
    }
  }
  return seen;
}

async function observeNode(client: CheckingClient, path: string) {
  const request = { path, watch: false };
  const [got, listed] = await Promise.all([
    client.request(OpCode.getData, WatchedPathRequest, request),
    client.request(OpCode.getChildren2, WatchedPathRequest, request),
  ]);
  if (got.err !== ErrorCode.OK || listed.err !== ErrorCode.OK) {
    throw new Error(
      `${path} is listed by its parent, but getData returned ${got.err} and getChildren returned ${listed.err}`,
    );
  }
  const { data, stat } = decode(GetDataResponse, got.body);
  const { children } = decode(GetChildren2Response, listed.body);
  return { path, data: data ?? new Uint8Array(0), stat, children };
}

/** Returns a description of the first difference from the model, or undefined if there is none. */
export function difference(observation: Observation, model: Model, inferred: InferredZxids): string | undefined {
  for (const [path, node] of model.nodes) {
    const seen = observation.get(path);
    if (seen === undefined) return `${path} is missing`;
    const wrong = statDifference(seen.stat, node, node.children.size, inferred);
    if (wrong !== undefined) return `${path}: ${wrong}`;
    if (Buffer.compare(seen.data, node.data) !== 0) return `${path}: the data differs (${seen.data.length} bytes)`;
  }
  for (const path of observation.keys()) if (!model.nodes.has(path)) return `${path} should not exist`;
  return undefined;
}
