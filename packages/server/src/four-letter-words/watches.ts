/** The `wchs`, `wchc` and `wchp` commands. As in Apache ZooKeeper, they report data watches only. */

import { escapeControls } from "@vivarium/core/base";
import { sessionHex } from "@vivarium/core/protocol";
import { ClientConnection } from "../connections/index.ts";
import type { Watcher } from "../tree/index.ts";
import type { FourLetterWordContext } from "./context.ts";

export function watchSummary({ server }: FourLetterWordContext): string {
  if (server === null) return "";
  const { data } = server.tree.watches;
  return `${data.watcherCount} connections watching ${data.pathCount} paths\nTotal watches:${data.size}\n`;
}

export function* watchesByPath({ server }: FourLetterWordContext): Generator<string, void, void> {
  for (const [path, watchers] of server?.tree.watches.data.byPath() ?? []) {
    yield `${escapeControls(path)}\n`;
    for (const watcher of watchers) yield `\t0x${sessionOf(watcher)}\n`;
  }
  yield "\n";
}

export function* watchesBySession({ server }: FourLetterWordContext): Generator<string, void, void> {
  for (const [watcher, paths] of server?.tree.watches.data.byWatcher() ?? []) {
    yield `0x${sessionOf(watcher)}\n`;
    for (const path of paths) yield `\t${escapeControls(path)}\n`;
  }
  yield "\n";
}

function sessionOf(watcher: Watcher): string {
  return sessionHex(watcher instanceof ClientConnection ? watcher.sessionId : 0n);
}
