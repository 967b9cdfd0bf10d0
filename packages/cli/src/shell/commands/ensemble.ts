/** Commands about the ensemble's membership. */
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
    client: on("c", "Only its version and where clients connect"),
    watch: on("w", "Tell of its next change"),
    stat: on("s", "And the Stat of the node that holds it"),
  },
  example: "config -c",
  async *run({ client, watch, stat: withStat }, { zk, watches, signal }) {
    const { config, stat } = await zk.getConfig({ signal, ...watches.forData("/zookeeper/config", watch) });
    yield value(config, client ? clientText(config) : config);
    if (withStat) yield { kind: "stat", path: "/zookeeper/config", stat };
  },
});

/** "100000000 host:2181,host:2182" */
function clientText(config: string): string {
  const version = /^version=(.*)$/m.exec(config)?.[1] ?? "";
  const servers = [...config.matchAll(/^server\.\d+=[^;\n]*;(.*)$/gm)].map(([, address = ""]) => address.trim());
  return `${version} ${servers.map((address) => (address.includes(":") ? address : `0.0.0.0:${address}`)).join(",")}`;
}

const version: Kind<number> = {
  label: "version",
  read: (word) => {
    if (/^[0-9a-f]+$/i.test(word)) return Number.parseInt(word, 16);
    throw new UsageError(`"${word}" is not a version: config shows it, in hexadecimal.`);
  },
};

const reconfig = command({
  name: "reconfig",
  topic: "ensemble",
  does: "Changes the ensemble's membership: some servers come and go, or all are named anew. Without dashes as in zk-shell: reconfig remove 3.",
  args: { change: optional(oneOf(["add", "remove"])), servers: optional(text), from: optional(integer("version")) },
  flags: {
    add: taking("", { ...text, label: "servers" }, "server.4=host:2888:3888;2181, separated by commas"),
    remove: taking("", { ...text, label: "ids" }, "Ids of servers that leave, separated by commas"),
    members: taking("", { ...text, label: "servers" }, "All servers that there are to be"),
    file: taking("", file, "The same, from a file in the form of zoo.cfg"),
    version: taking("v", version, "Only if the membership has this version"),
    stat: on("s", "And the Stat of the node that holds it"),
  },
  example: "reconfig -remove 3",
  writes: true,
  async *run({ change, servers, from = -1, ...flags }, { zk, signal }) {
    const asked = change === undefined ? flags : { ...flags, [change]: servers };
    const { add, remove, members, file, version = from, stat: withStat } = asked;
    const isWhole = members !== undefined || file !== undefined;
    if (isWhole === (add !== undefined || remove !== undefined) || (members !== undefined && file !== undefined)) {
      throw new UsageError("reconfig: either -add and -remove, or -members, or -file. For example: reconfig -remove 3");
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
