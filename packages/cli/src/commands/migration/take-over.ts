/**
 * One server changes over on its own data directory: the old one stops, the new one starts, and stays when it is in step and
 * has the leader's digests. Whatever goes wrong on the way, the old one is started again.
 */
import { setTimeout as wait } from "node:timers/promises";
import { fourLetterWord, viewMembers } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { DataDirectories, refuseUnfinishedRepair } from "@vivarium/server/internal/storage";
import { hasCaughtUp } from "../members/catching-up.ts";
import { type ProvenData, proveData } from "./proven-data.ts";
import { type Service, ServiceError, StillRunningError } from "./service.ts";
import type { Survey } from "./survey.ts";

export interface TakeOver {
  readonly config: ServerConfig;
  readonly survey: Survey;
  readonly from: Service;
  readonly to: Service;
  readonly withinMs: number;
  /** What is done, as a sentence. */
  tell(progress: string): void;
  /** Whether the operator wants it to end. */
  isInterrupted(): boolean;
}

/** The server runs as before. The message says why, without a full stop. */
export class WentBack extends Error {
  override readonly name = "WentBack";
}

/** How long a server may go on answering after its stop command has returned. */
const SILENT_WITHIN_MS = 10_000;
const LOOK_AGAIN_MS = 250;
const INTERRUPTED = "it was interrupted";

/**
 * @returns what the new server has on disk
 * @throws WentBack; ServiceError when the old server could not be brought back
 */
export async function takeOver(options: TakeOver): Promise<ProvenData> {
  const { from, to, tell, isInterrupted } = options;
  tell("Stopping the old server.");
  const failure = await stop(from);
  if (!(await fallsSilent(options))) throw new WentBack(failure?.message ?? "it still answers after it was stopped");
  if (failure !== null) return goBack(options, failure);
  if (isInterrupted()) return goBack(options, new Error(INTERRUPTED));
  try {
    tell("Starting the new one.");
    await to.start();
    return await untilInStep(options, to);
  } catch (error) {
    // A server that did not start may refuse to be stopped. But two servers must never run on one directory.
    const refusal = await stop(to);
    if (!(await fallsSilent(options))) {
      const problem = refusal?.message ?? "it still answers";
      throw new ServiceError(`${(error as Error).message}, and the new server could not be stopped: ${problem}`);
    }
    return goBack(options, error as Error);
  }
}

/**
 * A stop command that fails may have stopped the server all the same, so its error is returned for the caller to judge.
 * @throws StillRunningError
 */
async function stop(service: Service): Promise<Error | null> {
  try {
    await service.stop();
    return null;
  } catch (error) {
    if (error instanceof StillRunningError) throw error;
    return error as Error;
  }
}

/** Starts the old server again. No server may be running. @throws WentBack; ServiceError if that fails */
async function goBack(options: TakeOver, reason: Error): Promise<never> {
  const { config, from, tell } = options;
  tell(`Going back: ${reason.message}.`);
  try {
    // The new server may have begun a repair. Apache ZooKeeper ignores the marker, and would vote without its data.
    await refuseUnfinishedRepair(new NodeDisk(), new DataDirectories(config));
    await from.start();
    await untilInStep({ ...options, isInterrupted: () => false }, from);
  } catch (error) {
    throw new ServiceError(`the old server did not come back: ${(error as Error).message}`, { cause: error });
  }
  throw new WentBack(reason.message, { cause: reason });
}

/** Waits until the server's client port stops answering: a stop command may return before the server has ended. */
async function fallsSilent(options: TakeOver): Promise<boolean> {
  const untilMs = performance.now() + Math.min(SILENT_WITHIN_MS, options.withinMs);
  while (await answers(options)) {
    if (performance.now() > untilMs) return false;
    await wait(LOOK_AGAIN_MS);
  }
  return true;
}

async function answers({ survey }: TakeOver): Promise<boolean> {
  const { self, asking } = survey;
  const [now] = await viewMembers(
    survey.members.filter(({ id }) => id === self.id),
    asking,
  );
  return now?.answerMs !== null;
}

/** @throws Error when it ended, was too slow, or has other data than the leader */
async function untilInStep(options: TakeOver, service: Service): Promise<ProvenData> {
  const { config, survey, withinMs, tell, isInterrupted } = options;
  const { members, asking, self } = survey;
  const id = self.id as number;
  const look = async () => {
    if (isInterrupted()) throw new Error(INTERRUPTED);
    await service.check();
    return viewMembers(members, asking);
  };
  if (!(await hasCaughtUp({ id, look, withinMs, tell }))) {
    throw new Error(`server ${id} was not in step within ${withinMs / 1000} s`);
  }
  const now = (await look()).find((server) => server.id === id);
  const data = await proveData(config, now?.zxid ?? Number.POSITIVE_INFINITY);
  if (data.differsAt !== null) {
    throw new Error(`after transaction 0x${zxidHex(data.differsAt)} its data is not what the leader has`);
  }
  // Ours compares what it has in memory, too, after each transaction; it tells where that word is allowed.
  const figures = now?.client && /vivarium/.test(now.version ?? "") ? await fourLetterWord(now.client, "mntr") : "";
  const mismatches = Number(/digest_mismatches_count\t(\d+)/.exec(figures)?.[1] ?? 0);
  if (mismatches > 0) throw new Error(`its digest has differed from the leader's ${mismatches} times`);
  return data;
}
