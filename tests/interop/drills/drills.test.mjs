// Runs each operator drill on Apache and on Vivarium, and compares the outcomes.

import { test } from "node:test";
import { includeSlow } from "../lib/suite.mjs";
import { judge } from "./judge.mjs";
import { Site } from "./site.mjs";
import { drills } from "./table.mjs";

async function perform(kind, drill) {
  const site = await Site.create(kind, drill);
  try {
    await drill.run(site);
    return await site.outcome();
  } catch (error) {
    throw new Error(`the drill failed on ${kind}: ${error.message}\n${site.outputs}`, { cause: error });
  } finally {
    await site.close();
  }
}

for (const [topic, list] of Object.entries(drills)) {
  for (const drill of list.filter(({ isSample }) => isSample || includeSlow)) {
    test(`${topic}: ${drill.name}${drill.isSample ? " (sample)" : ""}`, { skip: drill.skip }, async (t) => {
      const [apache, vivarium] = await Promise.allSettled([perform("apache", drill), perform("vivarium", drill)]);
      if (apache.status === "rejected") throw apache.reason;
      if (vivarium.status === "rejected") throw vivarium.reason;
      t.diagnostic(judge(apache.value, vivarium.value));
    });
  }
}
