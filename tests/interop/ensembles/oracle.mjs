// One Vivarium and one Apache server, with an oracle that lets either continue alone when the other is down.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Trial } from "./scenario.mjs";

const fileOf = ({ dataDir }) => join(dataDir, "oracle");
const says = (member, word) => writeFileSync(fileOf(member), word);

export const oracle = {
  title: "mixed: two servers and an oracle",
  isLong: true,
  async run(options) {
    const configOf = (member) => ({ oraclePath: fileOf(member) });
    const trial = new Trial({ kinds: ["vivarium", "apache"], configOf, ...options });
    return trial.run(async () => {
      await trial.begin([1, 2]);
      for (let turn = 0; turn < 2; turn++) {
        const leader = await trial.ensemble.leader();
        const follower = trial.ensemble.members.find((member) => member !== leader);
        await trial.step(`${leader.kind} keeps leading alone, and the follower rejoins`, async () => {
          says(leader, "1");
          says(follower, "0");
          await trial.killAndRestart(follower);
        });
        await trial.step(`${follower.kind} takes over alone, and the old leader rejoins`, async () => {
          says(leader, "0");
          says(follower, "1");
          await trial.killAndRestart(leader);
          if ((await trial.ensemble.leader()) !== follower) throw new Error("expected the restarted server to follow");
        });
      }
    });
  },
};
