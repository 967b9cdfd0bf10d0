// Tests the rolling migration in docs/migrate.md. Three Apache servers under load are replaced by Vivarium one at a
// time, on the same data directories, and then rolled back.

import { fillTree } from "./fill.mjs";
import { Trial } from "./scenario.mjs";

const SMALL = 2000;
const LARGE = 100_000;

/** Restarts each member as `kind`. The leader goes last, so that leadership moves only once. */
async function become(trial, kind) {
  const leader = await trial.ensemble.leader();
  const order = [...trial.ensemble.members.filter((member) => member !== leader), leader];
  for (const member of order) {
    await trial.step(`server ${member.sid} becomes ${kind}${member === leader ? " (the leader)" : ""}`, async () => {
      await member.stop();
      await trial.start(member, { kind });
    });
    await trial.step(`sessions move when ${member.sid} is ${kind}`, () => trial.moveSession());
  }
}

export const migration = {
  title: "rolling migration and rollback",
  async run(options) {
    const trial = new Trial({ kinds: ["apache", "apache", "apache"], ...options });
    return trial.run(async () => {
      await trial.begin([1, 2, 3]);
      const { port } = await trial.ensemble.leader();
      const znodes = options.long ? LARGE : SMALL;
      await trial.step(`${znodes} znodes are written`, () => fillTree(port, znodes));
      await become(trial, "vivarium");
      await become(trial, "apache");
    });
  },
};
