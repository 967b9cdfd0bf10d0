/**
 * What became of a node, told by this server's logs. Whoever asks may do everything with the tree: the logs also hold what an ACL
 * hid at its time. Apache's server has no such command.
 */
import { join } from "node:path";
import { changeFields, type DataFiles, historyOf, type NodeChange } from "@vivarium/files";
import { NodeDisk } from "@vivarium/runtime";
import type { ServerInService } from "@vivarium/server";
import { type Answer, type Asked, type Command, refused } from "./command.ts";

export const historyCommands: readonly Command[] = [
  {
    names: ["history"],
    access: { origin: "vivarium", exposes: "data", changes: "nothing", filtersByAcl: true },
    answer: history,
  },
];

/** The newest changes that one answer tells. */
const MAX_CHANGES = 200;
const MAX_DATA_BYTES = 8 << 20;

/** Servers whose logs are being read: that is much work, which nobody can have done twice at a time. */
const busy = new WeakSet<object>();

async function history({ config, logger }: ServerInService, { query }: Asked): Promise<Answer> {
  const path = query.get("path") ?? "";
  if (!path.startsWith("/")) return refused(400, "which node? Write ?path=/config/app");
  if (busy.has(config)) return refused(429, "the logs are being read for somebody else: ask again in a moment");
  busy.add(config);
  try {
    const directory = (place: string) => join(place, "version-2");
    const files = { disk: new NodeDisk(), snapshots: directory(config.dataDir), logs: directory(config.dataLogDir) };
    const { changes, problems } = await newestChanges(files, path);
    return { data: { path, changes: changes.map(changeFields), problems } };
  } catch (error) {
    logger.warn("the admin command history failed", { path, problem: (error as Error).message });
    return refused(500, (error as Error).message);
  } finally {
    busy.delete(config);
  }
}

/** Oldest first, as they are found. */
async function newestChanges(files: DataFiles, path: string): Promise<{ changes: NodeChange[]; problems: string[] }> {
  const changes: NodeChange[] = [];
  let bytes = 0;
  const reading = historyOf(files, path);
  let next = await reading.next();
  for (; next.done !== true; next = await reading.next()) {
    for (const change of next.value) {
      changes.push(change);
      bytes += sizeOf(change);
      while (changes.length > MAX_CHANGES || (bytes > MAX_DATA_BYTES && changes.length > 1)) {
        bytes -= sizeOf(changes.shift() as NodeChange);
      }
    }
  }
  return { changes, problems: next.value };
}

const sizeOf = ({ before, after }: NodeChange): number => (before?.length ?? 0) + (after?.length ?? 0);
