// What docs/tls.md tells an operator: an ensemble of both kinds of servers goes from plain connections between them to TLS and
// back, one server at a time, while clients write.

import { ran, Trial } from "../ensembles/trial.mjs";
import { storeSettings, testdata } from "./stores.mjs";

const rounds = {
  "both are taken": { portUnification: true },
  "all dial with TLS": { portUnification: true, sslQuorum: true },
  "nothing else is taken": { sslQuorum: true },
  "both are taken again": { portUnification: true, sslQuorum: true },
  "all dial plainly": { portUnification: true },
  "plain as before": {},
};

/** The stores are named from the start, as they do no harm. */
const stores = storeSettings("ssl.quorum.", { keyStore: testdata("server.p12"), trustStore: testdata("trust.jks") });

export const movingToTls = {
  title: "TLS between servers, there and back",
  async run(options) {
    // Of servers that are equally far the last one leads: each kind gets its turn.
    const trial = new Trial({ kinds: ["vivarium", "vivarium", "apache"], config: stores, ...options });
    return ran(trial, async () => {
      await trial.begin([1, 2, 3], ["vivarium", "kazoo"]);
      for (const [title, config] of Object.entries(rounds)) {
        await trial.step(title, () => trial.restartAll(config));
        if (title !== "nothing else is taken") continue;
        for (const kind of ["apache", "vivarium"]) {
          await trial.step(`over TLS, led by ${kind}`, () => trial.lead(kind).then(() => trial.moveSession()));
        }
      }
    });
  },
};
