import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { createMany, dataOf, seconds, withSessions } from "../../../../packages/cli/dist/load-generator/index.js";
import { fewerTurns, type Part } from "../part.ts";
import { hostsOf, network, untilServing } from "../server-view.ts";
import { filledPath } from "./memory.ts";

/** Produces about 60 MB of log. */
const TRANSACTIONS = 300_000;

/** Compares `vivarium log dump` with Apache's TxnLogToolkit. The same server writes the log for both. */
export const logs: Part = {
  name: "logs",
  about: `vivarium log dump compared with Apache's TxnLogToolkit: ${TRANSACTIONS} creates of 100 B`,
  roles: ["ours", "theirs"],
  turns: fewerTurns,
  async run({ contender, common, record, doing }) {
    const server = await common.start();
    try {
      doing("writing a log");
      await untilServing(server.port);
      await withSessions(network, hostsOf(server), { count: 1 }, async ([session]) => {
        if (session !== undefined) await createMany(session, TRANSACTIONS, filledPath, { data: dataOf(100) });
      });
      await server.stop();
      const directory = join(server.dataDir, "version-2");
      const files = (await readdir(directory)).filter((name) => name.startsWith("log."));
      doing("dumping the log");
      const startMs = performance.now();
      for (const file of files) await contender.listLog(join(directory, file));
      record(seconds("log.dump", "listing a transaction log", (performance.now() - startMs) / 1000));
    } finally {
      await server.stop();
      common.remove(server.dataDir);
    }
  },
};
