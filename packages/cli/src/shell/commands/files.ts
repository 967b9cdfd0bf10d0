import { ExpectedError } from "@vivarium/core/base";
import { NodeDisk } from "@vivarium/core/runtime";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { notice, value } from "../results/result.ts";
import { type Command, command } from "./command.ts";
import { absolutePath, booleanFlag, file, required, valueFlag } from "./parameters.ts";

const txnlog = command({
  name: "txnlog",
  topic: "files",
  description:
    "Lists the transactions in a log file and checks its integrity. Exits with code 1 if the file is corrupt.",
  args: { file: required(file) },
  flags: { path: valueFlag("p", absolutePath, "Show only transactions for this subtree") },
  example: "txnlog data/version-2/log.100000001 -p /app",
  async *run({ file, path }, shell) {
    const { endText, isDamaged, readLogFile, recordOf, selectedPart, txnFields, txnText } = await import(
      "@vivarium/server/internal/data-files"
    );
    const reading = readLogFile({
      disk: new NodeDisk(),
      path: file,
      // Format the entry now, because the reader reuses the buffer that holds its data.
      keep(entry, zxid, offset) {
        const { txn, problem } = recordOf(entry, zxid, offset);
        if (txn === undefined) return notice(`The record at byte ${offset}: ${problem}`);
        const part = selectedPart(txn, { path });
        return part && value(txnFields(part), txnText(part));
      },
    });
    let next = await reading.next().catch(rethrowAsUsageError);
    for (; next.done !== true; next = await reading.next()) yield* next.value;
    yield notice(`${file}: ${endText(next.value)}`);
    if (isDamaged(next.value)) shell.exitCode = 1;
  },
});

const snapshot = command({
  name: "snapshot",
  topic: "files",
  description: "Prints the tree in a snapshot file, in the format that import and plan read.",
  args: { file: required(file) },
  flags: {
    yaml: booleanFlag("y", "YAML"),
    path: valueFlag("p", absolutePath, "Print only this subtree, with paths relative to it"),
  },
  example: "snapshot data/version-2/snapshot.100000001 -p /app",
  async *run({ file, yaml, path: root = "/" }) {
    const { readEntries } = await import("@vivarium/server/internal/data-files");
    const { storedTreeText } = await import("../tree-sync/stored-tree.ts");
    try {
      const nodes = () => readEntries(new NodeDisk(), file, root);
      for await (const text of storedTreeText(nodes, { root, yaml })) yield { kind: "piece", text };
    } catch (error) {
      rethrowAsUsageError(error as Error);
    }
  },
});

function rethrowAsUsageError(error: Error): never {
  throw error instanceof ExpectedError || "code" in error ? new ShellUsageError(error.message) : error;
}

/** Read-only commands for the data files of a Vivarium or Apache ZooKeeper server. The server need not be running. */
export const files: readonly Command[] = [txnlog, snapshot];
