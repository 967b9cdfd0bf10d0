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
import type { CheckingClient } from "@vivarium/test-support/processes";
import { type InferredZxids, type Model, statDifference } from "./model.ts";

export interface ObservedNode {
  readonly data: Uint8Array;
  readonly stat: Stat;
}
export type Observation = ReadonlyMap<string, ObservedNode>;

/** Reads a znode and all its descendants. */
export async function observe(client: CheckingClient, root: string): Promise<Observation> {
  const nodes = new Map<string, ObservedNode>();
  let level = [root];
  while (level.length > 0) {
    const read = await Promise.all(level.map((path) => observeNode(client, path)));
    level = [];
    for (const { path, data, stat, children } of read) {
      nodes.set(path, { data, stat });
      for (const child of children) level.push(`${path}/${child}`);
    }
  }
  return nodes;
}

async function observeNode(client: CheckingClient, path: string) {
  const request = { path, watch: false };
  const [dataReply, childrenReply] = await Promise.all([
    client.request(OpCode.getData, WatchedPathRequest, request),
    client.request(OpCode.getChildren2, WatchedPathRequest, request),
  ]);
  if (dataReply.err !== ErrorCode.OK || childrenReply.err !== ErrorCode.OK) {
    throw new Error(
      `${path} is listed by its parent, but getData returned ${dataReply.err} and getChildren returned ${childrenReply.err}`,
    );
  }
  const { data, stat } = decode(GetDataResponse, dataReply.body);
  const { children } = decode(GetChildren2Response, childrenReply.body);
  return { path, data: data ?? new Uint8Array(0), stat, children };
}

/** Returns a description of the first difference from the model, or undefined if there is none. */
export function difference(observation: Observation, model: Model, inferred: InferredZxids): string | undefined {
  for (const [path, node] of model.nodes) {
    const actual = observation.get(path);
    if (actual === undefined) return `${path} is missing`;
    const mismatch = statDifference(actual.stat, node, node.children.size, inferred);
    if (mismatch !== undefined) return `${path}: ${mismatch}`;
    if (Buffer.compare(actual.data, node.data) !== 0) return `${path}: the data differs (${actual.data.length} bytes)`;
  }
  for (const path of observation.keys()) if (!model.nodes.has(path)) return `${path} should not exist`;
  return undefined;
}
