import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { isProgrammingError } from "@vivarium/core/base";
import { zxidHex } from "@vivarium/core/protocol";
import type { ServerInService } from "@vivarium/server/internal/service";
import { type Command, type CommandContext, type CommandResponse, errorResponse } from "./command.ts";

/** The commands that take a snapshot, restore one, and shed client connections. */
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

const MAX_JSON_CHARACTERS = 4096;

const NO_ZXID = "snapshots have no zxid: set serializeLastProcessedZxid.enabled=true";

const NOT_STANDALONE =
  "cannot restore a single member of an ensemble, because its leader would resynchronize it: restore a standalone server, and start all members on copies of its data";

/** Takes a snapshot and streams the file. With `?streaming=false`, only writes it to disk. */
async function snapshot({ config, stats, logger }: ServerInService, request: CommandContext): Promise<CommandResponse> {
  if (!config.serializeLastProcessedZxid) return errorResponse(500, NO_ZXID);
  if (!request.limits.snapshot.admits(performance.now())) {
    stats.snapshotsRefused++;
    return errorResponse(429, null);
  }
  try {
    const file = await request.status.takeSnapshot();
    if (file === null) throw new Error("the server's role changed during the snapshot; try again");
    const { size } = await stat(file.path);
    const headers = { last_zxid: `0x${zxidHex(file.zxid)}`, snapshot_size: String(size) };
    if (request.query.get("streaming")?.toLowerCase() === "false") return { headers };
    const stream = Readable.toWeb(createReadStream(file.path)) as ReadableStream<Uint8Array>;
    return { headers: { ...headers, "content-length": String(size) }, stream };
  } catch (error) {
    stats.snapshotErrors++;
    if (isProgrammingError(error)) throw error;
    logger.warn("the admin command snapshot failed", { problem: (error as Error).message });
    return errorResponse(500, (error as Error).message);
  }
}

/** Replaces all data with the snapshot in the request body. */
async function restore(
  { config, stats, logger, clock }: ServerInService,
  request: CommandContext,
): Promise<CommandResponse> {
  if (!config.serializeLastProcessedZxid) return errorResponse(500, NO_ZXID);
  if (request.body === null) return errorResponse(400, "the snapshot is missing: send it as the body of the request");
  if (request.running.restore === undefined) return errorResponse(500, NOT_STANDALONE);
  if (!request.limits.restore.admits(performance.now())) {
    stats.restoresRefused++;
    return errorResponse(429, null);
  }
  const startMs = clock.monotonicMs();
  try {
    const zxid = await request.running.restore(request.body);
    stats.restores.add(clock.monotonicMs() - startMs);
    logger.warn("restored a snapshot, replacing all data", { zxid: `0x${zxidHex(zxid)}` });
    return { data: { last_zxid: zxid } };
  } catch (error) {
    stats.restoreErrors++;
    logger.warn("the admin command restore failed", { problem: (error as Error).message });
    return errorResponse(500, (error as Error).message);
  }
}

/** Closes each connection with the given probability, in percent. The clients reconnect, possibly to another server. */
async function shed({ listener, logger }: ServerInService, { body }: CommandContext): Promise<CommandResponse> {
  if (body === null) return errorResponse(400, "Request body is required");
  let json = "";
  try {
    for await (const chunk of body) {
      json += Buffer.from(chunk).toString();
      if (json.length > MAX_JSON_CHARACTERS)
        return errorResponse(413, 'Request body is too long: send {"percentage": 10}');
    }
  } catch {
    // The client has disconnected. An exception in this command would stop the server.
    return errorResponse(400, "Request body is incomplete");
  }
  const percentage = percentageIn(json);
  if (typeof percentage === "string") return errorResponse(400, percentage);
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
  let request: unknown;
  try {
    request = JSON.parse(json);
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
  const percentage = (request as { percentage?: unknown } | null)?.percentage;
  if (percentage === undefined) return "Missing required field: percentage";
  const isValid = typeof percentage === "number" && percentage >= 0 && percentage <= 100;
  return isValid ? percentage : "Percentage must be between 0 and 100";
}
