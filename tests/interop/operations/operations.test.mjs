// What operators put around a server: Prometheus, Apache's monitoring script, systemd, the image, the Helm chart.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { besideApache, checkZooKeeper } from "./metrics.mjs";
import { chart, entrypoint, image, unit } from "./packaging.mjs";
import { alertRules, scraping } from "./prometheus.mjs";

/** Each check gets an empty folder and throws what is wrong; those of `longChecks` run with --long. */
const partOf = (name, title, checks, longChecks = {}) => ({
  name,
  title,
  async run({ long, against }) {
    const chosen = Object.entries({ ...checks, ...(long && longChecks) });
    if (!against.includes("vivarium") || chosen.length === 0) return [];
    const startedAt = Date.now();
    const [ok, failures] = [[], []];
    for (const [what, check] of chosen) {
      const dir = mkdtempSync(join(tmpdir(), "vivarium-operations-"));
      await check(dir).then(
        () => ok.push(what),
        ({ message }) => failures.push(`${what}: ${message}`),
      );
      rmSync(dir, { recursive: true, force: true });
    }
    return [{ title, results: { vivarium: { ok, failures, seconds: (Date.now() - startedAt) / 1000 } } }];
  },
});

export const operations = [
  partOf("monitoring", "Prometheus, check_zookeeper.py", { besideApache, checkZooKeeper, alertRules }, { scraping }),
  partOf("packaging", "systemd unit, the image's variables, Helm chart", { unit, entrypoint }, { chart }),
  partOf("image", "the Dockerfile, built and run", {}, { image }),
];
