import { type FSWatcher, watch } from "node:fs";
import type { SeededRandom } from "@vivarium/core/runtime";

/** When to send SIGKILL: at a random time, just after a snapshot or log file is created, or during recovery. */
export type KillPoint = "any time" | "snapshot" | "log roll" | "recovery";

/** The file names whose creation triggers a kill. */
const patterns = { snapshot: /^snapshot\./, "log roll": /^log\./ } as const;
/** How long to wait for such a file before killing anyway, as a multiple of `withinMs`. */
const FILE_WAIT_FACTOR = 4;
/** The maximum delay between the file's creation and the kill. A small snapshot takes only a few milliseconds. */
const SPREAD_MS = 4;

export function chooseKillPoint(random: SeededRandom): KillPoint {
  const draw = random.int(10);
  if (draw < 4) return "any time";
  if (draw < 7) return "snapshot";
  return draw < 9 ? "log roll" : "recovery";
}

export interface KillOptions {
  readonly killPoint: KillPoint;
  readonly random: SeededRandom;
  /** The version-2 directory. */
  readonly directory: string;
  /** The maximum delay of a kill at a random time. */
  readonly withinMs: number;
}

/** Resolves when it is time to kill the server. The result is false if the expected file was never created. */
export async function waitForKillPoint({ killPoint, random, directory, withinMs }: KillOptions): Promise<boolean> {
  if (killPoint === "any time" || killPoint === "recovery") {
    await delay(random.int(withinMs));
    return true;
  }
  let watcher: FSWatcher | undefined;
  const appeared = new Promise<boolean>((resolve) => {
    watcher = watch(directory, (event, name) => {
      if (event === "rename" && name !== null && patterns[killPoint].test(name)) resolve(true);
    });
  });
  const triggered = await Promise.race([appeared, delay(withinMs * FILE_WAIT_FACTOR).then(() => false)]);
  watcher?.close();
  if (triggered) await delay(random.int(SPREAD_MS + 1));
  return triggered;
}

function delay(ms: number): Promise<void> {
  return new Promise((resolve) => (ms === 0 ? setImmediate(resolve) : setTimeout(resolve, ms)));
}
