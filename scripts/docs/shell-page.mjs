// Generates docs/reference/shell-commands.md from the compiled shell commands. A test fails if the page is out of date.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { commands, commandsPage } from "../../packages/cli/dist/shell/index.js";
import { root } from "../setup.mjs";

writeFileSync(join(root, "docs", "reference", "shell-commands.md"), commandsPage(commands));
