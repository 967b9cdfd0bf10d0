/**
 * Loaded into a server process with `node --import`. It delays the rename that creates `zoo.cfg.dynamic.next` while
 * `zoo.cfg.dynamic.next.stalled` exists. The test controls the duration, so it works on a machine of any speed.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as delay } from "node:timers/promises";

const POLL_MS = 5;
const { rename } = fs.promises;

fs.promises.rename = async (from, to) => {
  while (String(to).endsWith(".dynamic.next") && fs.existsSync(`${to}.stalled`)) await delay(POLL_MS);
  return rename(from, to);
};
syncBuiltinESMExports();
