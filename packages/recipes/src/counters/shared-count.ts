import type { ZooKeeper } from "@vivarium/client";
import type { OptionNames } from "@vivarium/client/internal";
import { JOURNAL_OPTIONS, type JournalOptions } from "../core/journal.ts";
import { AtomicValue } from "./atomic-value.ts";
import { checkCounterArguments } from "./counter-options.ts";
import { bigEndian } from "./numbers.ts";

/** Options for {@link SharedCount}. */
export interface SharedCountOptions extends JournalOptions {
  /** The count before the first write, a signed 32-bit integer. Default 0. */
  initial?: number | undefined;
}

const OPTIONS: OptionNames<SharedCountOptions> = { initial: true, ...JOURNAL_OPTIONS };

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
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: SharedCountOptions = {}) {
    checkCounterArguments("SharedCount", zk, path, options, OPTIONS);
    const { initial = 0, acl, journalPath } = options;
    if (initial !== (initial | 0)) {
      throw new TypeError(`SharedCount: initial is ${initial}; expected a signed 32-bit integer`);
    }
    super(zk, path, { codec: bigEndian(4), initial, acl, journalPath });
  }
}
