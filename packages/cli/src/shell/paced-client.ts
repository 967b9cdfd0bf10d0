import type { ZooKeeper } from "@vivarium/client";
import { paced } from "@vivarium/client/internal";
import type { ProgressLine } from "../progress-line.ts";

/** Returns the view of a client that the shell's commands use. A rate limit slows its calls down, and does not fail them. */
export function pacedClient(zk: ZooKeeper, progress: ProgressLine): ZooKeeper {
  const tell = () => progress.isVisible && progress.note("The server limits the request rate. Continuing more slowly.");
  return paced(zk, tell);
}
