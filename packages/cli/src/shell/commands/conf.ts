import { UsageError } from "../language/usage-error.ts";
import { value } from "../results/result.ts";
import { command } from "./command.ts";
import { integer, one, oneOf, optional } from "./parameters.ts";

/**
 * zk-shell's variables for the differences between servers that `chkzk` tolerates. `metric` is the name in the output
 * of `srvr` or `mntr`.
 */
export const TOLERANCES = [
  { name: "chkzk_znode_delta", line: "Node count", what: "node counts", usual: 0 },
  { name: "chkzk_ephemeral_delta", line: "zk_ephemerals_count", what: "ephemeral node counts", usual: 50 },
  { name: "chkzk_datasize_delta", line: "zk_approximate_data_size", what: "data sizes", usual: 1000 },
  { name: "chkzk_session_delta", line: "zk_global_sessions", what: "session counts", usual: 150 },
  { name: "chkzk_zxid_delta", line: "Zxid", what: "zxids", usual: 200 },
] as const;

export const conf = command({
  name: "conf",
  topic: "shell",
  does: "Shows or sets the differences between servers that chkzk tolerates. Values last until the shell exits.",
  args: {
    action: one(oneOf(["get", "set", "describe"])),
    variable: optional(oneOf(TOLERANCES.map(({ name }) => name))),
    number: optional(integer("number", 0)),
  },
  flags: {},
  example: "conf set chkzk_znode_delta 100",
  async *run({ action, variable, number }, { variables }) {
    if (action === "set") {
      if (variable === undefined || number === undefined) {
        throw new UsageError("conf set needs a variable and a number. For example: conf set chkzk_znode_delta 100");
      }
      variables.set(variable, number);
      return;
    }
    for (const { name, what, usual } of TOLERANCES.filter(({ name }) => name === (variable ?? name))) {
      const said =
        action === "get" ? (variables.get(name) ?? usual) : `Maximum difference between the servers' ${what}`;
      yield value({ name, value: said }, variable === undefined ? `${name}: ${said}` : `${said}`);
    }
  },
});
