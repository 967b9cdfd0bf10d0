/**
 * Loaded into a server process with `node --import`. It makes one file slow: `zoo.cfg.dynamic.next` does not get its name
 * while `zoo.cfg.dynamic.next.stalled` exists. The trial decides how long that lasts, so it works on a machine of any speed.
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
