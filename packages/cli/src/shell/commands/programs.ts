import type { LockHandle } from "@vivarium/recipes";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { runProgram } from "../programs/run-program.ts";
import { notice, type Result, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { booleanFlag, path, required, seconds, unresolvedPath, valueFlag, verbatim } from "./parameters.ts";

/** Holds a lock or leadership until the program exits, or until Ctrl-C if no program is given. Always releases it. */
async function* whileHeld(
  handle: LockHandle,
  shell: Shell,
  args: readonly string[],
  resource: string,
): AsyncGenerator<Result> {
  try {
    if (args.length === 0) {
      yield value({ path: handle.path, token: handle.token }, handle.path);
      await waitForAbort([shell.signal, handle.signal]);
    } else {
      const environment = { VIVARIUM_PATH: handle.path, VIVARIUM_TOKEN: String(handle.token) };
      shell.exitCode = await runProgram(shell, args, { environment, stop: handle.signal });
    }
    if (handle.signal.aborted)
      throw new ShellUsageError(
        `The ${resource} was lost, so the program was terminated. Another client may now hold it.`,
      );
  } finally {
    await handle.release();
  }
}

function waitForAbort(signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of signals) {
      if (signal.aborted) resolve();
      signal.addEventListener("abort", () => resolve(), { once: true });
    }
  });
}

const lock = command({
  name: "lock",
  topic: "programs",
  description:
    "Runs a program while holding a lock, or holds the lock until Ctrl-C. The program gets a fencing token in VIVARIUM_TOKEN.",
  args: { path: required(path), command: verbatim },
  flags: { timeout: valueFlag("t", seconds, "Fail if the lock is not acquired within this time") },
  example: "lock /locks/backup -- ./backup.sh --all",
  writes: true,
  async *run({ path, command, timeout }, shell) {
    const { Mutex } = await import("@vivarium/recipes");
    const limits = timeout === undefined ? {} : { timeoutMs: Math.max(1, timeout * 1000) };
    const handle = await new Mutex(shell.connection.zk, path).acquire({ signal: shell.signal, ...limits });
    yield* whileHeld(handle, shell, command, "lock");
  },
});

const elect = command({
  name: "elect",
  topic: "programs",
  description: "Joins a leader election and runs a program while this shell is the leader.",
  args: { path: required(path), command: verbatim },
  flags: { listen: booleanFlag("l", "Do not join; print the current leader and each change of leader") },
  example: "elect /leader/report -- ./report.sh",
  stopsWithoutReader: true,
  async *run({ path, command, listen }, shell) {
    const { LeaderSelector } = await import("@vivarium/recipes");
    const election = new LeaderSelector(shell.connection.zk, path);
    if (listen) {
      if (command.length > 0) throw new ShellUsageError(`Unexpected arguments for elect -l: ${command.join(" ")}.`);
      for await (const leader of election.leaders({ signal: shell.signal })) {
        yield value(
          leader === null ? null : { holder: leader.holder, path: leader.path },
          leader?.holder ?? "(no leader)",
        );
      }
      return;
    }
    if (shell.isReadOnly)
      throw new ShellUsageError("elect modifies nodes, but this shell was started with --read-only.");
    yield* whileHeld(await election.campaign({ signal: shell.signal }), shell, command, "leadership");
  },
});

/** zk-shell's `watch start|stop|stats PATH` runs in the background and counts events per path. */
const isBackgroundWatch = ([action = "", target = ""]: readonly string[]): boolean =>
  /^(start|stop|stats)$/.test(action) && target.startsWith("/");

const watch = command({
  name: "watch",
  topic: "programs",
  description: "Runs a program on each change in a subtree. Without a program, prints the events until Ctrl-C.",
  args: { path: required(unresolvedPath), command: verbatim },
  flags: { node: booleanFlag("n", "Watch only the node and its list of children") },
  example: "watch /app/config -- systemctl reload web",
  runsProgram: (args) => !isBackgroundWatch(args),
  stopsWithoutReader: true,
  async *run({ path, command, node }, shell) {
    const { zk, signal, watches } = shell;
    const [token, ...extra] = command;
    if (isBackgroundWatch([path, ...command])) {
      if (extra.length > 0) throw new ShellUsageError(`Unexpected arguments for watch ${path}: ${extra.join(" ")}.`);
      const target = shell.resolve(token);
      if (path === "start") await watches.add(zk, target, true);
      else if (path === "stop") await watches.remove(zk, target, "any");
      else
        for (const [eventPath, count] of watches.counts)
          if (eventPath.startsWith(target)) yield value({ path: eventPath, count }, `${eventPath}: ${count}`);
      return;
    }
    const events = await zk.addWatch(shell.resolve(path), { recursive: !node, signal });
    for await (const event of events) {
      if (command.length === 0) {
        yield { kind: "event", event };
        continue;
      }
      const environment = { VIVARIUM_EVENT: event.type, VIVARIUM_PATH: event.path };
      shell.exitCode = await runProgram(shell, command, { environment, stop: signal });
    }
  },
});

const edit = command({
  name: "edit",
  topic: "programs",
  description: "Opens a node's data in $EDITOR and saves the result, unless the node was modified in the meantime.",
  args: { path: required(path) },
  flags: {},
  example: "edit /app/config",
  writes: true,
  async *run({ path }, shell) {
    const { editText } = await import("../programs/edit-text.ts");
    const { data, stat } = await shell.zk.getData(path, { signal: shell.signal });
    const edited = await editText(shell, path, data ?? new Uint8Array());
    if (edited === undefined) {
      yield notice("Nothing was changed.");
      return;
    }
    try {
      await shell.zk.setData(path, edited.data, { version: stat.version, signal: shell.signal });
    } catch (error) {
      yield notice(`Your edits are saved in ${edited.file}`);
      throw error;
    }
    await edited.cleanUp();
  },
});

export const programs: readonly Command[] = [lock, elect, watch, edit];
