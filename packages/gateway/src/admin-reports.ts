// Reads the admin commands `dump` and `wchc`, which show only the paths that the caller may list.

import { z } from "zod";
import type { Dump } from "./four-letter-words.ts";

const SessionId = z.union([z.int(), z.string().regex(/^-?\d{1,19}$/)]);
const PathsBySession = z.record(z.string().regex(/^-?\d{1,19}$/), z.array(z.string()));
const DumpResponse = z.object({
  expiry_time_to_session_ids: z.record(z.string(), z.array(SessionId)),
  session_id_to_ephemeral_paths: PathsBySession,
});
const WatchesResponse = z.object({ session_id_to_watched_paths: PathsBySession });

/** Formats a signed decimal ID as the four-letter words do. */
const toHex = (id: string | number): string => `0x${BigInt.asUintN(64, BigInt(id)).toString(16)}`;

const toMap = (paths: Record<string, string[]>) =>
  new Map(Object.entries(paths).map(([id, owned]) => [toHex(id), owned]));

/** @throws ZodError */
export function readAdminDump(response: unknown): Dump {
  const dump = DumpResponse.parse(response);
  const ephemerals = toMap(dump.session_id_to_ephemeral_paths);
  // Only the leader has expiry times.
  const expiring = Object.values(dump.expiry_time_to_session_ids).flat().map(toHex);
  return { sessions: [...expiring, ...ephemerals.keys()], ephemerals };
}

/** @throws ZodError */
export function readAdminWatches(response: unknown): Map<string, string[]> {
  return toMap(WatchesResponse.parse(response).session_id_to_watched_paths);
}
