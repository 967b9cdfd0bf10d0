/** Checks that each epoch has at most one established leader. */
import { type Report, violation } from "./violation.ts";

export class LeaderChecker {
  readonly #byEpoch = new Map<number, string>();
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  recordLeader(server: string, epoch: number): void {
    const other = this.#byEpoch.get(epoch);
    if (other !== undefined && other !== server) {
      const message = `${server} leads epoch ${epoch}, which ${other} has led`;
      this.#report(violation("one leader per epoch", message, server, other));
    }
    this.#byEpoch.set(epoch, server);
  }
}
