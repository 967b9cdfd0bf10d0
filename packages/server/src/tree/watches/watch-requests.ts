/** Requests that add, check, remove and restore watches. */

import { type BorrowedReader, ProtocolError, type Writer } from "@vivarium/core/jute";
import {
  AddWatchMode,
  AddWatchRequest,
  ErrorCode,
  EventType,
  OpCode,
  opName,
  SetWatches,
  SetWatches2,
  WatcherType,
} from "@vivarium/core/protocol";
import { OPEN_ACL_ID } from "../acl/acl-table.ts";
import { NONE, type NodeStore } from "../store/node-store.ts";
import type { WorkMeter } from "../work-meter.ts";
import type { Watcher } from "./watch-index.ts";
import type { WatchTable } from "./watch-table.ts";

interface WatchableTree {
  readonly nodes: NodeStore;
  readonly watches: WatchTable;
  readonly readWork: WorkMeter;
}

export interface WatchCaller {
  readonly watcher: Watcher;
  /** Whether tenants keep the caller out of a path. */
  isBarred(path: string): boolean;
}

/**
 * Returns an ErrorCode; throws a ProtocolError for a record that cannot be read.
 *
 * A caller that is barred from a path is not told whether it has a watch there. Whether a restored watch has fired would
 * show that the node has changed.
 */
export function executeWatchRequest(
  tree: WatchableTree,
  type: number,
  caller: WatchCaller,
  reader: BorrowedReader,
  writer: Writer,
): number {
  const { watcher } = caller;
  switch (type) {
    case OpCode.setWatches:
      setWatches(tree, caller, SetWatches.read(reader));
      return ErrorCode.OK;
    case OpCode.setWatches2:
      setWatches2(tree, caller, SetWatches2.read(reader));
      return ErrorCode.OK;
    case OpCode.addWatch:
      return addWatch(tree, caller, reader, writer);
    case OpCode.checkWatches: {
      const { path, type: watcherType } = readWatcherRequest(reader);
      if (path === null) return ErrorCode.NOWATCHER;
      if (caller.isBarred(path)) return ErrorCode.NOAUTH;
      return tree.watches.has(path, watcher, watcherType) ? ErrorCode.OK : ErrorCode.NOWATCHER;
    }
    case OpCode.removeWatches: {
      const { path, type: watcherType } = readWatcherRequest(reader);
      if (path === null) return ErrorCode.NOWATCHER;
      return tree.watches.remove(path, watcher, watcherType) || caller.isBarred(path)
        ? ErrorCode.OK
        : ErrorCode.NOWATCHER;
    }
    default:
      throw new ProtocolError(`${opName(type)} is not a read`);
  }
}

function setWatches2(tree: WatchableTree, caller: WatchCaller, request: SetWatches2): void {
  const { watcher } = caller;
  setWatches(tree, caller, request);
  for (const path of request.persistentWatches) {
    tree.readWork.addText(path.length);
    tree.watches.addPersistent(path, watcher, AddWatchMode.PERSISTENT);
  }
  for (const path of request.persistentRecursiveWatches) {
    tree.readWork.addText(path.length);
    tree.watches.addPersistent(path, watcher, AddWatchMode.PERSISTENT_RECURSIVE);
  }
}

/**
 * Restores the one-time watches of a client that reconnects. If a node changed after `relativeZxid`, the last zxid that
 * the client has seen, the event is replayed at once instead.
 *
 * The request is not evidence that the client ever held these watches. A replayed event therefore carries the node's
 * current ACL, and the watcher filters it like a live event. A deleted node has no ACL, and `exists` reports its absence
 * to every client, so NodeDeleted is subject only to roles. Apache ZooKeeper 3.9.6 applies the same ACL rules.
 *
 * A watch on a path from which the caller is barred is always restored. The number of watches is public, and would
 * otherwise show whether the node exists.
 *
 * @see DataTree.setWatches
 */
function setWatches(tree: WatchableTree, { watcher, isBarred }: WatchCaller, request: SetWatches): void {
  const { nodes, watches, readWork } = tree;
  const since = request.relativeZxid;
  for (const path of request.dataWatches) {
    readWork.addText(path.length);
    const node = nodes.findPath(path);
    if (isBarred(path)) watches.addData(path, watcher);
    else if (node === NONE) replay(watcher, path, EventType.NodeDeleted, OPEN_ACL_ID);
    else if (nodes.mzxid(node) > since) replay(watcher, path, EventType.NodeDataChanged, nodes.aclId(node));
    else watches.addData(path, watcher);
  }
  for (const path of request.existWatches) {
    readWork.addText(path.length);
    const node = nodes.findPath(path);
    if (node !== NONE && !isBarred(path)) replay(watcher, path, EventType.NodeCreated, nodes.aclId(node));
    else watches.addData(path, watcher);
  }
  for (const path of request.childWatches) {
    readWork.addText(path.length);
    const node = nodes.findPath(path);
    if (isBarred(path)) watches.addChild(path, watcher);
    else if (node === NONE) replay(watcher, path, EventType.NodeDeleted, OPEN_ACL_ID);
    else if (nodes.pzxid(node) > since) replay(watcher, path, EventType.NodeChildrenChanged, nodes.aclId(node));
    else watches.addChild(path, watcher);
  }
}

/** Delivers an event that the client missed. It belongs to no single transaction, so its zxid is -1. */
function replay(watcher: Watcher, path: string, type: EventType, aclId: number): void {
  watcher.process({ type, path, zxid: -1, aclId });
}

function addWatch(tree: WatchableTree, caller: WatchCaller, reader: BorrowedReader, writer: Writer): number {
  const { path, mode } = AddWatchRequest.read(reader);
  if (mode !== AddWatchMode.PERSISTENT && mode !== AddWatchMode.PERSISTENT_RECURSIVE) {
    throw new ProtocolError(`invalid addWatch mode ${mode}: expected 0 (persistent) or 1 (persistent recursive)`);
  }
  if (caller.isBarred(path)) return ErrorCode.NOAUTH;
  tree.watches.addPersistent(path, caller.watcher, mode);
  writer.int(ErrorCode.OK);
  return ErrorCode.OK;
}

/** Reads a checkWatches or removeWatches request. A null path is accepted and matches no watch. */
function readWatcherRequest(reader: BorrowedReader): { path: string | null; type: WatcherType } {
  const path = reader.nullableUstring();
  const type = reader.int();
  if (type < WatcherType.Children || type > WatcherType.PersistentRecursive) {
    throw new ProtocolError(`invalid watcher type ${type}: expected 1 to 5`);
  }
  return { path, type: type as WatcherType };
}
