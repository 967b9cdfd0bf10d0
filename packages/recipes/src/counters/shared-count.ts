import type { ZooKeeper } from "@vivarium/client";
import { AtomicValue } from "./atomic-value.ts";
import { bigEndian } from "./numbers.ts";

/**
 * A shared 32-bit integer that processes can set and watch, such as a target number of workers.
 *
 * Compatible with Curator's `SharedCount` on the same path.
 *
 * @example
 * const workers = new SharedCount(zk, "/workers/target", { initial: 4 });
 * for await (const target of workers.values()) console.log(target);
 */
export class SharedCount extends AtomicValue<number> {
  /**
   * Sends no request.
   * @param initial The count before the first write. Default 0.
   */
  constructor(zk: ZooKeeper, path: string, { initial = 0 }: { initial?: number } = {}) {
    super(zk, path, { codec: bigEndian(4), initial });
  }
}
