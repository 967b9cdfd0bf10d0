// Generates docs/reference/metrics.md from the compiled metric definitions. A test fails if the page is out of date.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { metricsPage } from "../../packages/server/dist/metric-tables/testing/metrics-page.js";
import { root } from "../setup.mjs";

writeFileSync(join(root, "docs", "reference", "metrics.md"), metricsPage());
