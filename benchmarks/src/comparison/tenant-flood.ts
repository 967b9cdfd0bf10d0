/**
 * The flooding tenant of the suite "tenants". It runs in its own process, so that it does not delay the measured client.
 * Its connections send a new request for each reply, also after a refusal.
 */

import { encode } from "@vivarium/core/jute";
import {
  AuthPacket,
  ErrorCode,
  MultiRequest,
  OpCode,
  SetDataRequest,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import {
  type Address,
  fillerData,
  type LoadSession,
  openSessions,
} from "../../../packages/cli/src/load-generator/index.ts";
import { network } from "./server-probes.ts";

export interface Flood {
  readonly connections: number;
  /** Requests in flight per connection. */
  readonly window: number;
  readonly kind: "read" | "write" | "multi";
  /** The size of the value that each operation writes. */
  readonly sizeBytes: number;
}

export interface FloodTask extends Flood {
  readonly hosts: readonly Address[];
  readonly path: string;
  /** The digest credentials, as `user:password`. */
  readonly credentials: string;
}

export const MULTI_OPERATIONS = 100;

export async function logIn(session: LoadSession, credentials: string): Promise<void> {
  const packet = { type: 0, scheme: "digest", auth: new TextEncoder().encode(credentials) };
  await session.call(OpCode.auth, (writer) => AuthPacket.write(writer, packet), "addauth");
}

function requestOf({ kind, path, sizeBytes }: FloodTask): { type: number; body: Uint8Array } {
  const write = { path, data: fillerData(sizeBytes), version: -1 };
  if (kind === "read") return { type: OpCode.getData, body: encode(WatchedPathRequest, { path, watch: false }) };
  if (kind === "write") return { type: OpCode.setData, body: encode(SetDataRequest, write) };
  const operations = Array.from({ length: MULTI_OPERATIONS }, () => ({ type: OpCode.setData, ...write }) as const);
  return { type: OpCode.multi, body: encode(MultiRequest, operations) };
}

/** Floods until the process ends. Sends the number of served operations once it has started, and for each later message. */
async function flood(task: FloodTask): Promise<void> {
  const sessions = await openSessions(network, task.hosts, task.connections);
  await Promise.all(sessions.map((session) => logIn(session, task.credentials)));
  const { type, body } = requestOf(task);
  let served = 0;
  for (const session of sessions) {
    session.onLost = (error) => {
      throw error;
    };
    session.onReply = (err) => {
      if (err === ErrorCode.OK) served += task.kind === "multi" ? MULTI_OPERATIONS : 1;
      else if (err !== ErrorCode.THROTTLEDOP) throw new Error(`a request of the flood failed with the code ${err}`);
    };
    session.onBatch = () => {
      while (session.inFlight < task.window) session.send(type, body);
      session.flush();
    };
    session.onBatch();
  }
  process.on("message", () => process.send?.(served));
  process.on("disconnect", () => process.exit());
  process.send?.(served);
}

if (import.meta.main) await flood(JSON.parse(process.argv[2] ?? ""));
