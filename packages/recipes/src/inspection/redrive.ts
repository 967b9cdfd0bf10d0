/** Retries the dead letters of a queue whose class and options are not known. */
import { childPath, type DataCodec, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { nullIfMissing, RecipeError } from "../core/errors.ts";
import { BaseQueue } from "../queues/base-queue.ts";
import { parseDeadLetter } from "../queues/dead-letters.ts";
import { ALL_ENTRY_NAMES, type EntryNames } from "../queues/entry-names.ts";
import { ShardedLayout, SingleLayout } from "../queues/layouts.ts";
import { QueueSettings, queueNodesOf } from "../queues/queue-options.ts";
import { type QueueLayout, queueAt } from "./queue-view.ts";

/** The data of a dead letter is moved unchanged. */
const UNUSED_CODEC: DataCodec<Buffer | null> = { encode: (value) => value, decode: (data) => data };

/** The size and the ACL of new shards are options of the queue, so the item goes into the newest shard, even a full one. */
const NEVER_FULL = Number.MAX_SAFE_INTEGER;

class ForeignQueue extends BaseQueue<Buffer | null> {
  constructor(zk: ZooKeeper, { path, isNested, isSharded }: QueueLayout, names: EntryNames) {
    const formats = isNested ? { kazoo: names } : { curator: names };
    const settings = new QueueSettings({ recipe: "Queue", formats }, zk, path, { codec: UNUSED_CODEC });
    super(settings, isSharded ? new ShardedLayout(settings, NEVER_FULL) : new SingleLayout(settings));
  }
}

/**
 * Like {@link BaseQueue.redrive}, for the queue at `path`. The new entry is named as the failed one was, because an entry
 * of another kind of queue would stop the consumers.
 *
 * @returns false if the dead letter does not exist
 * @throws RecipeError if `path` is not a queue, or if the dead letter does not say how its entry was named
 */
export async function redriveDeadLetter(
  zk: ZooKeeper,
  { path, name }: { path: string; name: string },
  options: WaitOptions,
): Promise<boolean> {
  const layout = await queueAt(zk, path);
  if (layout === null) throw new RecipeError(path, `${path} is not a queue, or you may not read it`);
  const letterPath = childPath(queueNodesOf(path, layout.isNested).deadLetters, name);
  const node = await zk.getData(letterPath).catch(nullIfMissing);
  if (node === null) return false;
  const header = parseDeadLetter(node.data)?.header;
  const names = header && ALL_ENTRY_NAMES.find(({ prefix }) => prefix(header) === header.prefix);
  // Any client can write any header, such as an id with slashes.
  if (names === undefined || !/^[^/]+$/.test(header?.prefix ?? "")) {
    const message = `${letterPath} does not say which kind of queue it is from; call redrive on the queue in your program`;
    throw new RecipeError(letterPath, message);
  }
  return new ForeignQueue(zk, layout, names).redrive(name, options);
}
