/** Queue workloads: each value that was put is processed exactly once, becomes a dead letter, or stays in the queue. */
import { text, type WaitOptions } from "@vivarium/client";
import { DelayQueue, NotHeldError, PriorityQueue, Queue, type QueueItem, ShardedQueue } from "@vivarium/recipes";
import { recordOutcome } from "./outcomes.ts";
import { checkQueueHistory, entriesOf, MAX_ATTEMPTS } from "./queue-history.ts";
import { PlannedError, type RecipeTest, type RecipeTestContext, uniqueName } from "./recipe-test-types.ts";
import { eventually, runForAWhile, withinDeadline } from "./waiting.ts";

type Consumer = Pick<Queue<string>, "take" | "run" | "deadLetters" | "redrive">;

interface QueueSpec<Q extends Consumer> {
  readonly path: string;
  readonly make: (context: RecipeTestContext) => Q;
  readonly put: (queue: Q, value: string, options: WaitOptions) => Promise<void>;
  /** The kinds of value to put, in addition to "poison". Default: "plain". */
  readonly kinds?: readonly string[];
  /** Whether every entry has a due time. Otherwise only the retried entries have one. */
  readonly isDelayed?: boolean;
  /** Checks an item that `take` returned. `calledAt` is the last zxid that the client had seen before the call. */
  readonly checkOrder?: (context: RecipeTestContext, item: QueueItem<string>, calledAt: number) => void;
}

const optionsOf = ({ name, rng }: RecipeTestContext) => ({
  codec: text,
  holder: name,
  stopAt: rng.pick(["loss", "suspended"] as const),
  maxAttempts: MAX_ATTEMPTS,
  retryDelayMs: 20,
});

async function produce<Q extends Consumer>(context: RecipeTestContext, spec: QueueSpec<Q>): Promise<void> {
  const { rng } = context;
  const queue = spec.make(context);
  const put = (): Promise<void> => {
    const kind = rng.chance(0.15) ? "poison" : rng.pick(spec.kinds ?? ["plain"]);
    const value = `<${kind}:${uniqueName(context)}>`;
    // Use a finite timeout, because a full queue may never drain.
    const timeoutMs = rng.ms(0, rng.pick([50, 5000]));
    return recordOutcome(context, value, (options) => spec.put(queue, value, options), timeoutMs);
  };
  await Promise.all(Array.from({ length: rng.between(1, 3) }, put));
}

/** Checks a delivered item, and holds it for a while: sometimes until another consumer has taken it over. */
async function workOn(context: RecipeTestContext, { value, attempt }: QueueItem<string>): Promise<void> {
  if (attempt > MAX_ATTEMPTS) context.fail(`${value} is delivered for attempt ${attempt} of ${MAX_ATTEMPTS}`);
  if (value.startsWith("<future")) context.fail(`${value} is delivered before it is due`);
  await context.sleep(context.rng.ms(0, 20));
  await context.maybeStall();
}

/** Removes the item, and writes its value to another node in the same transaction. */
function complete(path: string, item: QueueItem<string>, options?: WaitOptions): Promise<void> {
  return item.done((tx) => tx.setData(`${path}-done`, item.value), options);
}

async function takeOne<Q extends Consumer>(context: RecipeTestContext, spec: QueueSpec<Q>): Promise<void> {
  const { zk, rng } = context;
  const queue = spec.make(context);
  const { id: sessionId, lastZxid = 0 } = zk.session;
  const item = await withinDeadline(context, (options) => queue.take(options), rng.ms(0, rng.pick([50, 2000])));
  try {
    if (zk.session.id === sessionId) spec.checkOrder?.(context, item, lastZxid);
    // Hold an item that another consumer has lost for long enough that its late calls arrive meanwhile.
    if (item.attempt > 1 && !item.path.includes("retry-")) await context.sleep(rng.ms(0, 2000));
    await workOn(context, item);
    if (item.value.startsWith("<poison")) await item.fail(new PlannedError("a poison item"));
    else if (rng.chance(0.2)) await withinDeadline(context, (options) => item.requeue(options));
    else if (rng.chance(0.7)) await withinDeadline(context, (options) => complete(spec.path, item, options));
  } finally {
    await withinDeadline(context, (options) => item.release(options));
  }
}

/** Runs a worker whose jobs sometimes fail, also with the `NotHeldError` of an unrelated lock. */
function runWorker(context: RecipeTestContext, path: string, queue: Consumer, signal: AbortSignal): Promise<void> {
  const { rng } = context;
  const work = async (value: string, item: QueueItem<string>): Promise<void> => {
    await workOn(context, item);
    if (value.startsWith("<poison") || rng.chance(0.1)) throw new PlannedError("a job fails");
    if (rng.chance(0.1)) throw new NotHeldError("/play/another-lock", "session");
    if (rng.chance(0.5)) await complete(path, item);
    else context.recordResult(`handled ${value}`);
  };
  return queue.run(work, { signal, concurrency: rng.between(1, 2) });
}

async function redriveOne(context: RecipeTestContext, queue: Consumer): Promise<void> {
  const [deadLetter] = await withinDeadline(context, (options) => queue.deadLetters({ limit: 1, ...options }));
  if (deadLetter !== undefined) await withinDeadline(context, (options) => queue.redrive(deadLetter.name, options));
}

function createQueueTest<Q extends Consumer>(spec: QueueSpec<Q>): RecipeTest {
  const { path, make, isDelayed = false } = spec;

  /** Whether no entry is left that a worker must process. */
  function isDrained({ committedHistory, doClocksJump }: RecipeTestContext): boolean {
    return entriesOf(committedHistory.model, path).every(
      ({ value, isRetry }) => value.startsWith("<future") || (doClocksJump && (isDelayed || isRetry)),
    );
  }

  return {
    setupPaths: [`${path}-done`],
    run: (context) => {
      const { rng } = context;
      if (rng.chance(0.5)) return produce(context, spec);
      if (rng.chance(0.7)) return takeOne(context, spec);
      if (rng.chance(0.5)) return redriveOne(context, make(context));
      return runForAWhile(context, 1000, ({ signal }) => runWorker(context, path, make(context), signal));
    },
    /** A worker must drain the queue after the faults, so no item may be stranded behind a forgotten lock. */
    serve: async (context) => {
      const controller = new AbortController();
      const expectDrained = async (): Promise<void> => {
        await context.untilHealed();
        await eventually(context, `${path} is drained`, () => isDrained(context));
        controller.abort();
      };
      await Promise.all([runWorker(context, path, make(context), controller.signal), expectDrained()]);
    },
    check: (committedHistory, results) => checkQueueHistory(committedHistory, results, path),
  };
}

const QUEUE = "/play/queue";
export const queue = createQueueTest({
  path: QUEUE,
  make: (context) => new Queue(context.zk, QUEUE, { ...optionsOf(context), maxItems: 20 }),
  put: (queue, value, options) => queue.put(value, options),
});

const KAZOO = "/play/kazoo-queue";
export const kazooQueue = createQueueTest({
  path: KAZOO,
  make: (context) => new Queue(context.zk, KAZOO, { ...optionsOf(context), format: "kazoo" }),
  put: (queue, value, options) => queue.put(value, options),
});

const SHARDS = "/play/shards";
export const shardedQueue = createQueueTest({
  path: SHARDS,
  make: (context) => new ShardedQueue(context.zk, SHARDS, { ...optionsOf(context), shardItems: 3 }),
  put: (queue, value, options) => queue.put(value, options),
});

const PRIORITIES = "/play/priorities";
const isUrgent = (value: string): boolean => value.startsWith("<urgent");

export const priorityQueue = createQueueTest({
  path: PRIORITIES,
  kinds: ["plain", "urgent"],
  make: (context) => new PriorityQueue(context.zk, PRIORITIES, optionsOf(context)),
  put: (queue, value, options) => queue.put(value, { priority: isUrgent(value) ? 1 : 2, ...options }),
  checkOrder: ({ committedHistory, fail }, item, calledAt) => {
    // Taking an entry writes it, so an entry with version 0 has been available since its creation.
    const overtaken = entriesOf(committedHistory.model, PRIORITIES).find(
      ({ value, isRetry, node }) => isUrgent(value) && !isRetry && node.version === 0 && node.czxid <= calledAt,
    );
    if (overtaken !== undefined && !isUrgent(item.value)) fail(`${item.value} is taken before ${overtaken.value}`);
  },
});

const DELAYED = "/play/delayed";
/** A delay that no run reaches, even if clocks jump. */
const YEAR_MS = 365 * 86_400_000;

export const delayQueue = createQueueTest({
  path: DELAYED,
  kinds: ["plain", "plain", "future"],
  isDelayed: true,
  make: (context) => new DelayQueue(context.zk, DELAYED, optionsOf(context)),
  put: (queue, value, options) =>
    queue.put(value, { delayMs: value.startsWith("<future") ? YEAR_MS : 100, ...options }),
});
