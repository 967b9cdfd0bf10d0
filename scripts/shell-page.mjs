// Writes docs/shell-commands.md from the shell's commands, as built. A test fails while the page is not current.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { commands, commandsPage } from "../packages/cli/dist/shell/index.js";
import { root } from "./setup.mjs";

writeFileSync(join(root, "docs", "shell-commands.md"), commandsPage(commands));
