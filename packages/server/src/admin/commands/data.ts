/** Commands that take the data out, put other data in its place, and send clients to other servers. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { zxidHex } from "@vivarium/core/protocol";
import type { ServerInService } from "../../service/index.ts";
import { type Answer, type Asked, type Command, refused } from "./command.ts";

export const dataCommands: readonly Command[] = [
  { names: ["snapshot", "snap"], access: { origin: "apache", exposes: "data", changes: "nothing" }, answer: snapshot },
  {
    names: ["restore", "rest"],
    access: { origin: "apache", exposes: "nothing", changes: "data" },
    method: "POST",
    answer: restore,
  },
  {
    names: ["shed_connections", "shed"],
    access: { origin: "apache", exposes: "nothing", changes: "service" },
    method: "POST",
    answer: shed,
  },
];

const MAX_JSON_LETTERS = 4096;

const NO_ZXID = "snapshots have no zxid: set serializeLastProcessedZxid.enabled=true";

const MEMBER =
  "a member of an ensemble is not restored alone, because its leader would bring it into step again: restore a standalone server, and start all members on copies of its data";

/** A snapshot that is written now, as its file lies on disk. `?streaming=false` only writes it. */
async function snapshot({ config, stats, logger }: ServerInService, asked: Asked): Promise<Answer> {
  if (!config.serializeLastProcessedZxid) return refused(500, NO_ZXID);
  if (!asked.limits.snapshot.admits(performance.now())) {
    stats.snapshotsRefused++;
    return refused(429, null);
  }
  try {
    const file = await asked.facts.takeSnapshot();
    if (file === null) throw new Error("this server's role has changed meanwhile; ask again");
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

/** What `snapshot` has given takes the place of all data. */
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
    logger.warn("a snapshot has taken the place of all data", { zxid: `0x${zxidHex(zxid)}` });
    return { data: { last_zxid: zxid } };
  } catch (error) {
    stats.restoreErrors++;
    logger.warn("the admin command restore failed", { problem: (error as Error).message });
    return refused(500, (error as Error).message);
  }
}

/** Closes about so many of a hundred connections; their clients go to another server, or come back. */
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
    connection.close("its server sheds connections");
    count++;
  }
  listener.flush();
  logger.info("shed connections", { count, percentage });
  return { data: { connections_shed: count, percentage_requested: percentage } };
}

/** What stands in `{"percentage": 10}`, or what is wrong with it. */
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
