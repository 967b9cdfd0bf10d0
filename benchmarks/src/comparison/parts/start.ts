import { seconds } from "../../../../packages/cli/dist/load-generator/index.js";
import { everyTurn, type Part } from "../part.ts";
import { untilServing } from "../server-view.ts";
import { spread } from "../spread.ts";

const ROUNDS = 3;

/** Measures the time from starting a server on an empty directory until its first successful create. */
export const start: Part = {
  name: "start",
  about: "an empty server: time from startup to the first successful create",
  roles: ["ours", "theirs"],
  turns: everyTurn,
  async run({ contender, record, doing }) {
    const took: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      doing("starting");
      const startMs = performance.now();
      const server = await contender.start();
      try {
        await untilServing(server.port, "/first");
        took.push((performance.now() - startMs) / 1000);
      } finally {
        await server.stop();
        contender.remove(server.dataDir);
      }
    }
    record(seconds("start", "start of an empty server to its first create", spread(took).median));
  },
};
