// Tests the rolling migration in docs/operations/migrate.md. Three Apache servers under load are replaced by Vivarium one at a
// time, on the same data directories, and then rolled back.

import { fillTree } from "./fill.mjs";
import { EnsembleScenario } from "./scenario.mjs";

const SMALL = 2000;
const LARGE = 100_000;

/**
 * Restarts each member as `kind`. The leader goes last, so that leadership moves only once.
 * @param {EnsembleScenario} scenario
 */
async function migrateTo(scenario, kind) {
  const leader = await scenario.ensemble.leader();
  const order = [...scenario.ensemble.members.filter((member) => member !== leader), leader];
  for (const member of order) {
    await scenario.step(`server ${member.sid} becomes ${kind}${member === leader ? " (the leader)" : ""}`, async () => {
      await member.stop();
      await scenario.start(member, { kind });
    });
    await scenario.step(`sessions move when ${member.sid} is ${kind}`, () => scenario.moveSession());
  }
}

export const migration = {
  title: "rolling migration and rollback",
  async run(options) {
    const scenario = new EnsembleScenario({ kinds: ["apache", "apache", "apache"], ...options });
    return scenario.run(async () => {
      await scenario.begin([1, 2, 3]);
      const { port } = await scenario.ensemble.leader();
      const znodes = options.long ? LARGE : SMALL;
      await scenario.step(`${znodes} znodes are written`, () => fillTree(port, znodes));
      await migrateTo(scenario, "vivarium");
      await migrateTo(scenario, "apache");
    });
  },
};
