import type { BorrowedReader, Writer } from "@vivarium/core/jute";
import { ErrorCode, GetLifetimeResponse, ownerTtlMs, Perms } from "@vivarium/core/protocol";
import { type Caller, Kind, type NodeStore, type Reads } from "../tree/index.ts";
import { readText } from "./request-text.ts";

/** Executes getLifetime (op 606) and returns an ErrorCode. A Stat does not show that a node is a container or has a TTL. */
export function getLifetime(
  { nodes, reads }: { readonly nodes: NodeStore; readonly reads: Reads },
  caller: Caller,
  reader: BorrowedReader,
  writer: Writer,
): number {
  const path = readText(reader, "path");
  const node = nodes.find(path.bytes, path.start, path.end);
  const err = reads.checkAccess(node, Perms.READ, caller, path);
  if (err !== ErrorCode.OK) return err;
  const kind = nodes.kind(node);
  const ttlMs = kind === Kind.ttl ? ownerTtlMs(nodes.owner(node)) : 0;
  GetLifetimeResponse.write(writer, { isContainer: kind === Kind.container, ttlMs });
  return ErrorCode.OK;
}
