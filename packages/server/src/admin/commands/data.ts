/** The commands that take a snapshot, restore one, and shed client connections. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { zxidHex } from "@vivarium/core/protocol";
import type { ServerInService } from "../../service/index.ts";
import { type Answer, type Asked, type Command, refused } from "./command.ts";

export const dataCommands: readonly Command[] = [
  { names: ["snapshot", "snap"], access: { origin: "apache", exposes: "data", changes: "nothing" }, respond: snapshot },
  {
    names: ["restore", "rest"],
    access: { origin: "apache", exposes: "nothing", changes: "data" },
    method: "POST",
    respond: restore,
  },
  {
    names: ["shed_connections", "shed"],
    access: { origin: "apache", exposes: "nothing", changes: "service" },
    method: "POST",
    respond: shed,
  },
];

const MAX_JSON_LETTERS = 4096;

const NO_ZXID = "snapshots have no zxid: set serializeLastProcessedZxid.enabled=true";

const MEMBER =
  "cannot restore a single member of an ensemble, because its leader would resynchronize it: restore a standalone server, and start all members on copies of its data";

/** Takes a snapshot and streams the file. With `?streaming=false`, only writes it to disk. */
async function snapshot({ config, stats, logger }: ServerInService, asked: Asked): Promise<Answer> {
  if (!config.serializeLastProcessedZxid) return refused(500, NO_ZXID);
  if (!asked.limits.snapshot.admits(performance.now())) {
    stats.snapshotsRefused++;
    return refused(429, null);
  }
  try {
    const file = await asked.facts.takeSnapshot();
    if (file === null) throw new Error("the server's role changed during the snapshot; try again");
    const { size } = await stat(file.path);
    const headers = { last_zxid: `0x${zxidHex(file.zxid)}`, snapshot_size: String(size) };
    if (asked.query.get("streaming")?.toLowerCase() === "false") return { headers };
    const stream = Readable.toWeb(createReadStream(file.path)) as ReadableStream<Uint8Array>;
    return { headers: { ...headers, "content-length": String(size) }, stream };
  } catch (error) {
    stats.snapshotErrors++;
    logger.warn("the admin command snapshot failed", { problem: (error as Error).message });
    return refused(500, (error as Error).message);
  }
}

/** Replaces all data with the snapshot in the request body. */
async function restore({ config, stats, logger, clock }: ServerInService, asked: Asked): Promise<Answer> {
  if (!config.serializeLastProcessedZxid) return refused(500, NO_ZXID);
  if (asked.body === null) return refused(400, "the snapshot is missing: send it as the body of the request");
  if (asked.running.restore === undefined) return refused(500, MEMBER);
  if (!asked.limits.restore.admits(performance.now())) {
    stats.restoresRefused++;
    return refused(429, null);
  }
  const startMs = clock.monotonicMs();
  try {
    const zxid = await asked.running.restore(asked.body);
    stats.restores.add(clock.monotonicMs() - startMs);
    logger.warn("restored a snapshot, replacing all data", { zxid: `0x${zxidHex(zxid)}` });
    return { data: { last_zxid: zxid } };
  } catch (error) {
    stats.restoreErrors++;
    logger.warn("the admin command restore failed", { problem: (error as Error).message });
    return refused(500, (error as Error).message);
  }
}

/** Closes each connection with the given probability, in percent. The clients reconnect, possibly to another server. */
async function shed({ listener, logger }: ServerInService, { body }: Asked): Promise<Answer> {
  if (body === null) return refused(400, "Request body is required");
  let json = "";
  for await (const chunk of body) {
    json += Buffer.from(chunk).toString();
    if (json.length > MAX_JSON_LETTERS) return refused(413, 'Request body is too long: send {"percentage": 10}');
  }
  const percentage = percentageIn(json);
  if (typeof percentage === "string") return refused(400, percentage);
  let count = 0;
  for (const connection of [...listener.connections()]) {
    if (Math.random() * 100 >= percentage) continue;
    connection.close("closed by the admin command shed_connections");
    count++;
  }
  listener.flush();
  logger.info("shed connections", { count, percentage });
  return { data: { connections_shed: count, percentage_requested: percentage } };
}

/** Parses a body such as `{"percentage": 10}`. Returns the percentage or an error message. */
function percentageIn(json: string): number | string {
  let asked: unknown;
  try {
    asked = JSON.parse(json);
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
  const percentage = (asked as { percentage?: unknown } | null)?.percentage;
  if (percentage === undefined) return "Missing required field: percentage";
  const isGood = typeof percentage === "number" && percentage >= 0 && percentage <= 100;
  return isGood ? percentage : "Percentage must be between 0 and 100";
}
