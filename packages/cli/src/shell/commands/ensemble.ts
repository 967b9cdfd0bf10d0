/** Commands for dynamic reconfiguration. */
import { UsageError } from "../language/usage-error.ts";
import { readText } from "../read-text.ts";
import { value } from "../results/result.ts";
import { type Command, command } from "./command.ts";
import { file, integer, type Kind, on, oneOf, optional, taking, text } from "./parameters.ts";

const config = command({
  name: "config",
  topic: "ensemble",
  does: "Shows the ensemble's membership.",
  args: {},
  flags: {
    client: on("c", "Show only the configuration version and the client addresses"),
    watch: on("w", "Set a watch for the next change"),
    stat: on("s", "Also show the Stat of the configuration node"),
  },
  example: "config -c",
  async *run({ client, watch, stat: withStat }, { zk, watches, signal }) {
    const { config, stat } = await zk.getConfig({ signal, ...watches.forData("/zookeeper/config", watch) });
    yield value(config, client ? clientText(config) : config);
    if (withStat) yield { kind: "stat", path: "/zookeeper/config", stat };
  },
});

/** Formats the version and client addresses as `config -c` does in zkCli: "100000000 host:2181,host:2182". */
function clientText(config: string): string {
  const version = /^version=(.*)$/m.exec(config)?.[1] ?? "";
  const servers = [...config.matchAll(/^server\.\d+=[^;\n]*;(.*)$/gm)].map(([, address = ""]) => address.trim());
  return `${version} ${servers.map((address) => (address.includes(":") ? address : `0.0.0.0:${address}`)).join(",")}`;
}

const version: Kind<number> = {
  label: "version",
  read: (word) => {
    if (/^[0-9a-f]+$/i.test(word)) return Number.parseInt(word, 16);
    throw new UsageError(`Invalid version "${word}": expected a hexadecimal number, as shown by config.`);
  },
};

const reconfig = command({
  name: "reconfig",
  topic: "ensemble",
  does: "Adds or removes servers, or replaces the entire membership. Also accepts zk-shell's syntax: reconfig remove 3.",
  args: { change: optional(oneOf(["add", "remove"])), servers: optional(text), from: optional(integer("version")) },
  flags: {
    add: taking("", { ...text, label: "servers" }, "Servers to add, separated by commas: server.4=host:2888:3888;2181"),
    remove: taking("", { ...text, label: "ids" }, "IDs of the servers to remove, separated by commas"),
    members: taking("", { ...text, label: "servers" }, "The complete new list of servers"),
    file: taking("", file, "Read the complete new list of servers from a file in zoo.cfg format"),
    version: taking("v", version, "Fail unless the configuration has this version"),
    stat: on("s", "Also show the Stat of the configuration node"),
  },
  example: "reconfig -remove 3",
  writes: true,
  async *run({ change, servers, from = -1, ...flags }, { zk, signal }) {
    const asked = change === undefined ? flags : { ...flags, [change]: servers };
    const { add, remove, members, file, version = from, stat: withStat } = asked;
    const isWhole = members !== undefined || file !== undefined;
    if (isWhole === (add !== undefined || remove !== undefined) || (members !== undefined && file !== undefined)) {
      throw new UsageError(
        "reconfig: use exactly one of -members, -file, or -add and/or -remove. For example: reconfig -remove 3",
      );
    }
    const newMembers = members ?? (file === undefined ? "" : membersOf(await readText(file)));
    const { config, stat } = await zk.reconfig({
      joining: add ?? "",
      leaving: remove ?? "",
      newMembers,
      fromConfig: version,
      signal,
    });
    yield value(config, change === undefined ? `Committed new configuration:\n${config}` : config);
    if (withStat) yield { kind: "stat", path: "/zookeeper/config", stat };
  },
});

const membersOf = (text: string): string => (text.match(/^(server|group|weight)\.\d+\s*=.*$/gm) ?? []).join("\n");

export const ensemble: readonly Command[] = [config, reconfig];
