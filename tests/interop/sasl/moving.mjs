// What docs/security.md tells an operator: the servers of an ensemble begin to log in to one another, one server at a time, while
// clients write.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ran, Trial } from "../ensembles/trial.mjs";

const digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule required";

const jaas = `QuorumServer { ${digestModule} user_zk="secret"; };
QuorumLearner { ${digestModule} username="zk" password="secret"; };`;

const enabled = { "quorum.auth.enableSasl": true };
const logsIn = { ...enabled, "quorum.auth.learnerRequireSasl": true };

const rounds = {
  "all can log in": enabled,
  "all do": logsIn,
  "nobody else is let in": { ...logsIn, "quorum.auth.serverRequireSasl": true },
};

export const movingToSasl = {
  title: "SASL between servers, begun under load",
  async run(options) {
    const dir = mkdtempSync(join(tmpdir(), "interop-moving-"));
    const file = join(dir, "jaas.conf");
    writeFileSync(file, jaas);
    const properties = { "java.security.auth.login.config": file, "zookeeper.fips-mode": false };
    const trial = new Trial({ kinds: ["vivarium", "vivarium", "apache"], properties, ...options });
    const result = await ran(trial, async () => {
      await trial.begin([1, 2, 3], ["vivarium", "kazoo"]);
      for (const [title, settings] of Object.entries(rounds)) {
        await trial.step(title, () => trial.restartAll(settings));
        if (title !== "nobody else is let in") continue;
        for (const kind of ["apache", "vivarium"]) {
          await trial.step(`all logged in, led by ${kind}`, () => trial.lead(kind).then(() => trial.moveSession()));
        }
      }
    });
    rmSync(dir, { recursive: true, force: true });
    return result;
  },
};
