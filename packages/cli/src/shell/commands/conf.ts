import { ShellUsageError } from "../language/shell-usage-error.ts";
import { value } from "../results/result.ts";
import { command } from "./command.ts";
import { integer, oneOf, optional, required } from "./parameters.ts";

/**
 * The thresholds that `chkzk` uses to compare servers, with zk-shell's variable names. `metric` is the name in the
 * output of `srvr` or `mntr`.
 */
export const TOLERANCES = [
  { name: "chkzk_znode_delta", metric: "Node count", label: "node counts", defaultValue: 0 },
  { name: "chkzk_ephemeral_delta", metric: "zk_ephemerals_count", label: "ephemeral node counts", defaultValue: 50 },
  { name: "chkzk_datasize_delta", metric: "zk_approximate_data_size", label: "data sizes", defaultValue: 1000 },
  { name: "chkzk_session_delta", metric: "zk_global_sessions", label: "session counts", defaultValue: 150 },
  { name: "chkzk_zxid_delta", metric: "Zxid", label: "zxids", defaultValue: 200 },
] as const;

export const conf = command({
  name: "conf",
  topic: "shell",
  description: "Shows or sets the thresholds that chkzk uses to compare servers. Values last until the shell exits.",
  args: {
    action: required(oneOf(["get", "set", "describe"])),
    variable: optional(oneOf(TOLERANCES.map(({ name }) => name))),
    number: optional(integer("number", 0)),
  },
  flags: {},
  example: "conf set chkzk_znode_delta 100",
  async *run({ action, variable, number }, { variables }) {
    if (action === "set") {
      if (variable === undefined || number === undefined) {
        throw new ShellUsageError(
          "conf set needs a variable and a number. For example: conf set chkzk_znode_delta 100",
        );
      }
      variables.set(variable, number);
      return;
    }
    for (const { name, label, defaultValue } of TOLERANCES.filter(({ name }) => name === (variable ?? name))) {
      const result =
        action === "get" ? (variables.get(name) ?? defaultValue) : `Maximum difference between the servers' ${label}`;
      yield value({ name, value: result }, variable === undefined ? `${name}: ${result}` : `${result}`);
    }
  },
});
