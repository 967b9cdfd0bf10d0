// Writes docs/metrics.md from the table of figures, as built. A test fails while the page is not current.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { metricsPage } from "../packages/server/dist/metrics/metrics-page.js";
import { root } from "./setup.mjs";

writeFileSync(join(root, "docs", "metrics.md"), metricsPage());
