/**
 * The `files` command serves the snapshot and log files unchanged, so that `vivarium backup` can copy them remotely at
 * little cost to the server. Apache ZooKeeper has no such command.
 */
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { zxidHex } from "@vivarium/core/protocol";
import type { ServerInService } from "../../service/index.ts";
import { type Answer, type Asked, type Command, refused } from "./command.ts";

export const fileCommands: readonly Command[] = [
  { names: ["files"], access: { origin: "vivarium", exposes: "data", changes: "nothing" }, respond: files },
];

const NAME = /^(log|snapshot)\.[0-9a-f]{1,16}(\.gz|\.snappy)?$/;
/** The files that tell a backup which cluster the data belongs to, and whether it is complete and trusted. */
const METADATA = ["vivarium.watermark", "clusterId", "digestAlarm", "repair"];
/** The maximum number of file bytes in one response. */
const MAX_PIECE_BYTES = 1 << 20;

/**
 * Without `?name=`, lists the snapshots and logs. `?sync=true` first syncs with the leader and adds `latest_zxid`, which is
 * null if the leader does not answer. With `?name=`, returns at most `?bytes=` of that file, starting `?from=` an offset.
 */
async function files(server: ServerInService, { facts, query }: Asked): Promise<Answer> {
  const { config } = server;
  if (facts.serverState === "read-only")
    return refused(503, "the server has no quorum, so it cannot determine which transactions are committed");
  const name = query.get("name");
  const directories = new Set([config.dataDir, config.dataLogDir].map((directory) => join(directory, "version-2")));
  if (name === null) {
    const names = await Promise.all([...directories].map((directory) => readdir(directory)));
    const data = { last_zxid: `0x${zxidHex(facts.lastSafe)}`, files: names.flat().filter((one) => NAME.test(one)) };
    if (query.get("sync") !== "true") return { data };
    const latest = await server.latestCommitted();
    return { data: { ...data, latest_zxid: latest === null ? null : `0x${zxidHex(latest)}` } };
  }
  const [from, bytes] = [Number(query.get("from") ?? 0), Number(query.get("bytes") ?? MAX_PIECE_BYTES)];
  const isPiece = [from, bytes].every((number) => Number.isSafeInteger(number) && number >= 0);
  if (!(NAME.test(name) || METADATA.includes(name)) || !isPiece) return refused(400, "invalid file name or byte range");
  for (const directory of directories) {
    const piece = await pieceOf(join(directory, name), from, Math.min(bytes, MAX_PIECE_BYTES));
    if (piece !== null) return piece;
  }
  return refused(404, "the file does not exist");
}

async function pieceOf(path: string, from: number, bytes: number): Promise<Answer | null> {
  try {
    const file = await open(path, "r");
    try {
      const { size } = await file.stat();
      const piece = Buffer.alloc(Math.max(0, Math.min(bytes, size - from)));
      const { bytesRead } = await file.read(piece, 0, piece.length, from);
      return { headers: { file_size: String(size) }, stream: piece.subarray(0, bytesRead) };
    } finally {
      await file.close();
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    return refused(500, (error as Error).message);
  }
}
