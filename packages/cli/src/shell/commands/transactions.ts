import { readInput } from "../language/read-input.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { splitLine } from "../language/tokens.ts";
import { type Command, command } from "./command.ts";
import { nodeVersion, oneOrMore, path, required, text } from "./parameters.ts";

const check = command({
  name: "check",
  topic: "nodes",
  description: "Fails unless a node has the given version.",
  args: { path: required(path), version: required(nodeVersion) },
  flags: {},
  example: "check /app/config 3",
  addToTransaction: ({ path, version }, transaction) => transaction.check(path, { version }),
  async run({ path, version }, { zk, signal }) {
    await zk.multi().check(path, { version }).commit({ signal });
  },
});

const txn = command({
  name: "txn",
  topic: "nodes",
  description: "Runs create, set, delete and check commands as one atomic transaction. Put each command in quotes.",
  args: { commands: oneOrMore(text) },
  flags: {},
  example: `txn 'check /app 3' 'set /app "new"' 'create /app/done'`,
  writes: true,
  async run({ commands }, shell) {
    const transaction = shell.zk.multi();
    for (const line of commands) {
      const [name = "", ...args] = splitLine(line);
      const part = shell.commands.get(name);
      if (part?.addToTransaction === undefined)
        throw new ShellUsageError(`txn: ${name} is not allowed in a transaction; use create, set, delete or check.`);
      const { values, unused } = readInput(part, args, shell);
      if (unused.length > 0)
        throw new ShellUsageError(
          `txn: unexpected arguments for ${name}: ${unused.join(" ")}. Put data that contains spaces in quotes.`,
        );
      part.addToTransaction(values, transaction, shell);
    }
    await transaction.commit({ signal: shell.signal });
  },
});

export const transactions: readonly Command[] = [check, txn];
