// Tests an ensemble of one Vivarium and one Apache server with an oracle: the file named by `oraclePath`, which decides
// whether a server may continue alone when the other is down.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { EnsembleScenario } from "./scenario.mjs";

const fileOf = ({ dataDir }) => join(dataDir, "oracle");
const setOracle = (member, command) => writeFileSync(fileOf(member), command);

export const oracle = {
  title: "mixed: two servers and an oracle",
  isLong: true,
  async run(options) {
    const configOf = (member) => ({ oraclePath: fileOf(member) });
    const scenario = new EnsembleScenario({ kinds: ["vivarium", "apache"], configOf, ...options });
    return scenario.run(async () => {
      await scenario.begin([1, 2]);
      for (let turn = 0; turn < 2; turn++) {
        const leader = await scenario.ensemble.leader();
        const follower = scenario.ensemble.members.find((member) => member !== leader);
        await scenario.step(`${leader.kind} keeps leading alone, and the follower rejoins`, async () => {
          setOracle(leader, "1");
          setOracle(follower, "0");
          await scenario.killAndRestart(follower);
        });
        if (follower.kind === "vivarium") {
          await scenario.step("apache keeps leading alone, and the wiped follower rejoins", () =>
            scenario.wipeAndRestart(follower),
          );
        }
        await scenario.step(`${follower.kind} takes over alone, and the old leader rejoins`, async () => {
          setOracle(leader, "0");
          setOracle(follower, "1");
          await scenario.killAndRestart(leader);
          if ((await scenario.ensemble.leader()) !== follower)
            throw new Error("expected the restarted server to follow");
        });
      }
    });
  },
};
