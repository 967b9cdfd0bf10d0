/** Whole worlds in which one session is spoken for on several servers at a time: as they are, and with the fault that this once found. */
import { runSeed } from "../run-seed.ts";
import type { Scenario } from "../scenarios/scenario.ts";
import { story } from "../story.ts";

const SEEDS = 30;

export const scenarios: readonly Scenario[] = [
  {
    about: ["reply-of-another-request"],
    title: "doubled sessions get their own answers under faults",
    async play() {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const report = await runSeed({ seed, servers: 3, worlds: "short", certain: ["doubledSession"] });
        if (report.violation !== null) throw new Error(story(report));
      }
    },
    mutants: [
      {
        broken: "a follower knows the transactions of its clients' requests by session and xid alone",
        file: "ensemble/learner-path.ts",
        from: "const cxid = this.#cxids.next();",
        to: "const cxid = write.cxid;",
        also: [
          {
            file: "ensemble/learner-path.ts",
            from: "this.#waiting.set(cxid,",
            to: 'this.#waiting.set(sessionId + " " + cxid,',
          },
          {
            file: "ensemble/learner-path.ts",
            from: "const waiting = this.#waiting.get(cxid);",
            to: 'const waiting = this.#waiting.get(clientId + " " + cxid);',
          },
          {
            file: "ensemble/learner-path.ts",
            from: "if (type !== waiting.type && type !== OpCode.error) return undefined;",
            to: "",
          },
          {
            file: "ensemble/learner-path.ts",
            from: "this.#waiting.delete(header.cxid);",
            to: 'this.#waiting.delete(header.clientId + " " + header.cxid);',
          },
        ],
        fails: /a reply is of its own request|programs do not throw/,
      },
    ],
  },
];
