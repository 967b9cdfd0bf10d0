/** Commands about watches: their events are shown when they come, whatever is being typed. */
import { ClosedError } from "@vivarium/client";
import { failureText } from "../results/failure-text.ts";
import { notice, type Result, value } from "../results/result.ts";
import { type Command, command } from "./command.ts";
import { on, one, oneOf, optional, path, taking } from "./parameters.ts";

const addWatch = command({
  name: "addWatch",
  topic: "watches",
  does: "Tells of every change of a node and of all below it, until it is removed.",
  args: { path: one(path) },
  flags: {
    mode: taking(
      "m",
      oneOf(["PERSISTENT", "PERSISTENT_RECURSIVE"]),
      "PERSISTENT is for the node and its children's names",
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
  does: "Removes the watches of a node.",
  args: { path: one(path) },
  flags: {
    children: on("c", "Only those for its children"),
    data: on("d", "Only those for its data"),
    persistent: on("p", "The persistent one"),
    recursive: on("r", "The persistent recursive one"),
    any: on("a", "All of them; so it is without a flag"),
    local: on("l", "For zkCli's scripts; here it changes nothing"),
  },
  example: "removewatches /app",
  async run({ path, children, data }, { zk, watches }) {
    await watches.remove(zk, path, children ? "children" : data ? "data" : "any");
  },
});

const printwatches = command({
  name: "printwatches",
  topic: "watches",
  does: "Says whether events of watches are shown, or turns that on or off.",
  args: { mode: optional(oneOf(["on", "off"])) },
  flags: {},
  example: "printwatches off",
  async *run({ mode }, { watches }) {
    if (mode === undefined) yield value(watches.areShown, `printwatches is ${watches.areShown ? "on" : "off"}`);
    else watches.areShown = mode === "on";
  },
});

const childWatch = command({
  name: "child_watch",
  topic: "watches",
  does: "Tells how many children a node has, now and whenever they change. The same command again ends that.",
  args: { path: one(path) },
  flags: { verbose: on("v", "Their names: + has come, - has gone") },
  switches: ["verbose"],
  example: "child_watch /services -v",
  async run({ path, verbose }, shell) {
    const { zk, watches } = shell;
    const known = watches.families.get(path);
    if (known !== undefined) return known.abort();
    const stop = new AbortController();
    stop.signal.onabort = () => watches.families.delete(path);
    let before: string[] = [];
    const look = async (signal: AbortSignal): Promise<void> => {
      const { children } = await zk.getChildren(path, { signal, watch });
      shell.show(family(path, children, verbose ? before : undefined));
      before = children;
    };
    const watch = (): void => {
      look(stop.signal).catch((error: Error) => {
        if (!stop.signal.aborted && !(error instanceof ClosedError))
          shell.show(notice(`child_watch ends: ${failureText(error)}`));
        stop.abort();
      });
    };
    await look(shell.signal);
    watches.families.set(path, stop);
  },
});

function family(path: string, children: string[], before: string[] | undefined): Result {
  if (before === undefined) return value({ path, count: children.length }, `\n${path}:${children.length}\n`);
  const [was, is] = [new Set(before), new Set(children)];
  const mark = (name: string): string => (was.has(name) === is.has(name) ? " " : is.has(name) ? "+" : "-");
  const lines = [...new Set([...was, ...is])].sort().map((name) => `${mark(name)} ${name}`);
  return value({ path, children }, `\n${path}:\n${lines.join("\n")}`);
}

export const watching: readonly Command[] = [addWatch, removewatches, printwatches, childWatch];
