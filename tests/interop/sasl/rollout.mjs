// Tests the procedure in docs/security.md that enables SASL quorum authentication with rolling restarts under load.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Trial } from "../ensembles/scenario.mjs";
import { temporaryDir } from "../lib/suite.mjs";

const digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule required";

const jaas = `QuorumServer { ${digestModule} user_zk="secret"; };
QuorumLearner { ${digestModule} username="zk" password="secret"; };`;

const enabled = { "quorum.auth.enableSasl": true };
const logsIn = { ...enabled, "quorum.auth.learnerRequireSasl": true };

const rounds = {
  "SASL is enabled": enabled,
  "learners require SASL": logsIn,
  "servers require SASL": { ...logsIn, "quorum.auth.serverRequireSasl": true },
};

export const movingToSasl = {
  title: "SASL between servers is enabled by rolling restarts",
  async run(options) {
    const dir = temporaryDir(options.t);
    const file = join(dir, "jaas.conf");
    writeFileSync(file, jaas);
    const properties = { "java.security.auth.login.config": file, "zookeeper.fips-mode": false };
    const trial = new Trial({ kinds: ["vivarium", "vivarium", "apache"], properties, ...options });
    await trial.run(async () => {
      await trial.begin([1, 2, 3], ["vivarium", "kazoo"]);
      for (const [title, settings] of Object.entries(rounds)) {
        await trial.step(title, () => trial.restartAll(settings));
        if (title !== "servers require SASL") continue;
        for (const kind of ["apache", "vivarium"]) {
          await trial.step(`with SASL required, led by ${kind}`, () =>
            trial.lead(kind).then(() => trial.moveSession()),
          );
        }
      }
    });
  },
};
