import { flagName, helpOf } from "../language/usage.ts";
import { type Command, topics } from "./command.ts";

const introduction = `<!-- Generated from packages/cli/src/shell/commands by \`node scripts/docs/shell-page.ts\`. Edit the commands there. -->

# Shell command reference

This page lists every command of [\`vivarium shell\`](../operations/shell.md). At the prompt, use \`help COMMAND\`.

Every command accepts \`--json\`, which prints one JSON value per line, and \`--yes\`, which skips confirmation prompts.
An option without a description is ignored for compatibility with zkCli or zk-shell, or is one of these:
`;

/** Options that mean the same in every command that has them. The page describes them once. */
const SHARED_FLAGS = ["dataDir", "logDir", "maxSequenceSteps"];

/** Generates docs/reference/shell-commands.md from the command definitions. */
export function commandsPage(commands: readonly Command[]): string {
  const shared = SHARED_FLAGS.flatMap((name) => {
    const docs = new Set(commands.flatMap(({ flags }) => flags[name]?.doc ?? []));
    return [...docs].map((doc) => `- \`--${flagName(name)}\`: ${doc}.\n`);
  });
  const sections = Object.entries(topics).map(([topic, title]) => {
    const texts = commands
      .filter((command) => command.topic === topic)
      .map((command) => `### ${command.name}\n\n\`\`\`text\n${shortHelpOf(command)}\n\`\`\`\n`);
    return `## ${title}\n\n${texts.join("\n")}`;
  });
  return `${introduction}\n${shared.join("")}\n${sections.join("\n")}`;
}

/** Returns a command's help, with the options that the introduction covers only in its synopsis. */
function shortHelpOf(command: Command): string {
  const described = Object.entries(command.flags).filter(
    ([name, { doc }]) => !SHARED_FLAGS.includes(name) && !doc.startsWith("Ignored; accepted for compatibility"),
  );
  const [synopsis] = helpOf(command).split("\n\n");
  const [, ...paragraphs] = helpOf({ ...command, flags: Object.fromEntries(described) }).split("\n\n");
  return [synopsis, ...paragraphs].join("\n\n");
}
