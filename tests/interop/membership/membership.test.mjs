// The rows of `npm run interop` about members that come and go.

import { prepareLoad } from "../ensembles/load.mjs";
import { grow } from "./grow.mjs";
import { migrate } from "./migrate.mjs";
import { refusals } from "./rejections.mjs";

const ours = "vivarium";
const apaches = "apache";

const rows = [
  { title: "Members come and go (ours)", run: (options) => grow({ ...options, kinds: Array(6).fill(ours) }) },
  {
    title: "Members come and go (mixed, Apache's leads first)",
    run: (options) => grow({ ...options, kinds: [apaches, ours, apaches, ours, ours, apaches] }),
  },
  {
    title: "Members come and go (mixed, ours leads first)",
    run: (options) => grow({ ...options, kinds: [ours, apaches, ours, apaches, apaches, ours] }),
  },
  { title: "Servers change over by vivarium migrate, there and back", run: migrate, isLong: true },
  { title: "Refused changes of the members, beside Apache's", run: refusals },
];

export const membership = {
  name: "membership",
  async run({ verbose = false, long = false }) {
    await prepareLoad();
    const table = [];
    for (const { title, run } of rows.filter(({ isLong = false }) => long || !isLong)) {
      const result = await run({ verbose, long }).catch((error) => ({ ok: [], failures: [error.message], seconds: 0 }));
      table.push({ title, results: { vivarium: result } });
      for (const line of result.failures) console.log(`  FAIL ${line}`);
      console.log(
        `${title}: ${result.ok.length} passed, ${result.failures.length} failed in ${result.seconds.toFixed(0)} s`,
      );
    }
    return table;
  },
};
