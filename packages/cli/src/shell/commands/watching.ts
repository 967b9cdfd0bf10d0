import { ClosedError } from "@vivarium/client";
import { failureText } from "../results/failure-text.ts";
import { notice, type Result, value } from "../results/result.ts";
import { type Command, command } from "./command.ts";
import { booleanFlag, oneOf, optional, path, required, valueFlag } from "./parameters.ts";

const addWatch = command({
  name: "addWatch",
  topic: "watches",
  description: "Sets a persistent watch on a node and, by default, on all its descendants.",
  args: { path: required(path) },
  flags: {
    mode: valueFlag(
      "m",
      oneOf(["PERSISTENT", "PERSISTENT_RECURSIVE"]),
      "PERSISTENT watches only the node and its list of children",
    ),
  },
  example: "addWatch /app",
  async run({ path, mode }, { zk, watches }) {
    await watches.add(zk, path, mode !== "PERSISTENT");
  },
});

const removewatches = command({
  name: "removewatches",
  topic: "watches",
  description: "Removes the watches of a node.",
  args: { path: required(path) },
  flags: {
    children: booleanFlag("c", "Remove only child watches"),
    data: booleanFlag("d", "Remove only data watches"),
    persistent: booleanFlag("p", "Accepted for compatibility with zkCli; same as -a"),
    recursive: booleanFlag("r", "Accepted for compatibility with zkCli; same as -a"),
    any: booleanFlag("a", "Remove all watches (default)"),
    local: booleanFlag("l", "Ignored; accepted for compatibility with zkCli"),
  },
  example: "removewatches /app",
  async run({ path, children, data }, { zk, watches }) {
    await watches.remove(zk, path, children ? "children" : data ? "data" : "any");
  },
});

const printwatches = command({
  name: "printwatches",
  topic: "watches",
  description: "Turns the printing of watch events on or off, or shows the current setting.",
  args: { mode: optional(oneOf(["on", "off"])) },
  flags: {},
  example: "printwatches off",
  async *run({ mode }, { watches }) {
    if (mode === undefined) yield value(watches.areShown, `printwatches is ${watches.areShown ? "on" : "off"}`);
    else watches.areShown = mode === "on";
  },
});

const childWatch = command({
  name: "childWatch",
  aliases: ["child_watch"],
  topic: "watches",
  description: "Prints a node's number of children now and after each change. Run the command again to stop.",
  args: { path: required(path) },
  flags: { verbose: booleanFlag("v", "Print the names instead: + added, - removed") },
  switches: ["verbose"],
  example: "childWatch /services -v",
  async run({ path, verbose }, shell) {
    const { zk, watches } = shell;
    const existing = watches.childWatches.get(path);
    if (existing !== undefined) return existing.abort();
    const stop = new AbortController();
    stop.signal.onabort = () => watches.childWatches.delete(path);
    let before: string[] = [];
    const refresh = async (signal: AbortSignal): Promise<void> => {
      const { children } = await zk.listChildren(path, { signal, watch }).all();
      shell.show(childrenReport(path, children, verbose ? before : undefined));
      before = children;
    };
    // The watch can fire before the last page has arrived. The next listing then waits for this one.
    const watch = (): void => {
      listing = listing.then(() => refresh(stop.signal));
      listing.catch((error: Error) => {
        if (!stop.signal.aborted && !(error instanceof ClosedError))
          shell.show(notice(`childWatch stopped: ${failureText(error)}`));
        stop.abort();
      });
    };
    let listing = refresh(shell.signal);
    await listing;
    watches.childWatches.set(path, stop);
  },
});

function childrenReport(path: string, children: string[], before: string[] | undefined): Result {
  if (before === undefined) return value({ path, count: children.length }, `\n${path}:${children.length}\n`);
  const [previous, current] = [new Set(before), new Set(children)];
  const mark = (name: string): string =>
    previous.has(name) === current.has(name) ? " " : current.has(name) ? "+" : "-";
  const lines = [...new Set([...previous, ...current])].sort().map((name) => `${mark(name)} ${name}`);
  return value({ path, children }, `\n${path}:\n${lines.join("\n")}`);
}

/** Watch commands. Events are printed as they arrive, even while the user is typing. */
export const watching: readonly Command[] = [addWatch, removewatches, printwatches, childWatch];
