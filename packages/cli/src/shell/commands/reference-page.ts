/** docs/shell-commands.md, made from the commands' own data. */
import { helpOf } from "../language/usage.ts";
import { type Command, topics } from "./command.ts";

const introduction = `<!-- Generated from packages/cli/src/shell/commands by \`npm run build && node scripts/shell-page.mjs\`. Edit the commands there. -->

# Commands of the shell

What \`help\` and \`help COMMAND\` print, in one page. [shell.md](shell.md) tells how to use them.

Every command also takes \`--json\`, for results as one JSON value a line, and \`--yes\`, which answers its question.
`;

/** The whole page. */
export function commandsPage(commands: readonly Command[]): string {
  const sections = Object.entries(topics).map(([topic, title]) => {
    const texts = commands
      .filter((each) => each.topic === topic)
      .map((each) => `### ${each.name}\n\n\`\`\`\n${helpOf(each)}\n\`\`\`\n`);
    return `## ${title}\n\n${texts.join("\n")}`;
  });
  return `${introduction}\n${sections.join("\n")}`;
}
