// Generates docs/reference/configuration.md from the compiled settings table. A test fails if the page is out of date.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { configurationPage } from "../../packages/server/dist/config/testing/reference-page.js";
import { root } from "../setup.mjs";

writeFileSync(join(root, "docs", "reference", "configuration.md"), configurationPage());
