/**
 * Full simulation runs in which one session is used on several servers at once. The mutant shows that such runs
 * can find a bug.
 */

import { failureReport } from "../failure-report.ts";
import { runSeed } from "../run-seed.ts";
import type { Scenario } from "../scenarios/scenario.ts";

const SEEDS = 30;
const SEARCH_SEEDS = 300;

export const scenarios: readonly Scenario[] = [
  {
    about: ["reply-of-another-request"],
    title: "duplicate connections of one session each get their own replies under faults",
    async run(expected) {
      // A logged resumption waits for the session's earlier writes, which leaves few for the duplicate's to collide with.
      const options = { servers: 3, runSize: "short", config: ["connectionHoldMs=0"] } as const;
      for (let seed = 1; seed <= (expected === undefined ? SEEDS : SEARCH_SEEDS); seed++) {
        const report = await runSeed({ ...options, seed, forcedFaults: ["duplicateSession"] });
        if (report.violation !== null) throw new Error(failureReport(report));
      }
    },
    mutants: [
      {
        bug: "a follower matches transactions to its clients' requests by session and xid only",
        file: "ensemble/learner/learner-path.ts",
        from: "const cxid = this.#cxids.next();",
        to: "const cxid = write.cxid;",
        also: [
          {
            file: "ensemble/learner/learner-path.ts",
            from: "this.#waiting.set(cxid,",
            to: 'this.#waiting.set(sessionId + " " + cxid,',
          },
          {
            file: "ensemble/learner/learner-path.ts",
            from: "const waiting = this.#waiting.get(cxid);",
            to: 'const waiting = this.#waiting.get(clientId + " " + cxid);',
          },
          {
            file: "ensemble/learner/learner-path.ts",
            from: "if (type !== waiting.type && type !== OpCode.error) return undefined;",
            to: "",
          },
          {
            file: "ensemble/learner/learner-path.ts",
            from: "this.#waiting.delete(forwardedCxid);",
            to: 'this.#waiting.delete(header.clientId + " " + forwardedCxid);',
          },
        ],
        fails: /a reply matches its request|programs do not throw/,
      },
    ],
  },
];
