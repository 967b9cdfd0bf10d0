/** What operators do to data directories by mistake: whoever comes late with the wrong ones must not harm the others. */
import assert from "node:assert/strict";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Rules, Scenario } from "./scenario.ts";
import { Stage } from "./stage.ts";

const REFUSED = "this server's history differs from the ensemble's";

export const scenarios: readonly Scenario[] = [
  {
    about: ["late-member-with-old-data"],
    title: "two of three servers have lost their directories and serve on, and the third comes with the old ones",
    async play(rules) {
      const before = await ensembleOfLaterEpoch(rules);
      const stage = new Stage({ rules });
      const [s1, s2, s3] = stage.three;
      await stage.disks.putFiles(s3, await before.disks.filesOf(before.three[2]));
      stage.start(s1, s2);
      await stage.serving(s1, s2);
      await stage.write(s2, "/since");
      const { leader } = stage;
      comes(stage, s3);
      await stage.until("it is told so", () => stage.said(s3, REFUSED) > 0, 10_000);
      await stage.write(s1, "/meanwhile");
      await stage.pass(10_000);
      assert.equal(stage.leader, leader, "the others stay with their leader");
      assert.ok(stage.said(s3, "looking for a leader again") > 5, "it goes on trying");
      assert.equal(await stage.read(s1, "/since"), "");
      // The operator follows the advice.
      stage.kill(s3);
      await stage.disks.wipe(s3);
      stage.start(s3);
      await stage.agree();
    },
    mutants: [
      {
        without: "foreignHistoryStaysOut",
        fails: /it is told so: not within|it goes on trying|committed prefixes agree|session ids are unique/,
      },
    ],
  },
];

/** Has changed its leader, and so its epoch, several times. */
async function ensembleOfLaterEpoch(rules: Rules): Promise<Stage> {
  const stage = await Stage.open({ rules });
  for (let epoch = 1; epoch <= 3; epoch++) {
    await stage.write(stage.leader, `/of-epoch-${epoch}`);
    const { leader } = stage;
    stage.kill(leader);
    await stage.serving();
    stage.start(leader);
    await stage.serving();
  }
  await stage.write(stage.leader, "/last");
  stage.kill(...stage.servers);
  return stage;
}

/** With data that is not the ensemble's, of which errors are to be logged. */
function comes(stage: Stage, server: ServerNode): void {
  stage.start(server);
  for (const one of stage.servers) one.excuse();
}
