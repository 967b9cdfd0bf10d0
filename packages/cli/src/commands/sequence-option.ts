import { type CommandLine, type OptionSpec, wholeNumber } from "../command-line.ts";

/** The shell's `--max-sequence-steps`, for commands that run its `apply`. */
export const sequenceOption: OptionSpec = {
  name: "max-sequence-steps",
  value: "N",
  doc: "On Apache ZooKeeper: the most creates and deletes to spend on raising one sequence counter",
};

/** The option as arguments for `apply`; none if it was not given. @throws UsageError */
export function sequenceArguments(line: CommandLine): string[] {
  const { name } = sequenceOption;
  return line.has(name) ? [`--${name}`, String(wholeNumber(line, { name, from: 0, to: 2 ** 31, otherwise: 0 }))] : [];
}
