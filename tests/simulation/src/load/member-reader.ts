import { Probes } from "@vivarium/admin";
import type { ZooKeeper } from "@vivarium/client";
import { errorMessage } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import { Mutex } from "@vivarium/recipes";
import { type Report, violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";

/** The interval between reads, and the time within which a member must answer each of them. */
export const READ_MS = 500;

export interface MemberReaderOptions {
  readonly server: ServerNode;
  /** A client in the server's site, and its clock. */
  readonly zk: ZooKeeper;
  readonly clock: Clock;
  readonly report: Report;
}

/** Checks that a member keeps serving: its client keeps a lock and gets prompt answers, and `/readyz` passes. */
export class MemberReader {
  readonly #options: MemberReaderOptions;
  readonly #probes: Probes;
  #silentMs = 0;

  constructor(options: MemberReaderOptions) {
    this.#options = options;
    this.#probes = new Probes(options.server.running, { problem: async () => null });
  }

  /** Acquires the lock, and starts the reads, which continue for the rest of the run. */
  async start(): Promise<void> {
    const { zk, server } = this.#options;
    const lock = await new Mutex(zk, `/${server.name}`, { holder: server.name }).acquire();
    lock.signal.addEventListener("abort", () => this.#onOutage("its client has lost a lock"));
    void this.#keepReading();
  }

  async #keepReading(): Promise<void> {
    const { zk, clock } = this.#options;
    for (;;) {
      this.#silentMs += READ_MS;
      zk.exists("/").then(
        () => {
          this.#silentMs = 0;
        },
        (error) => this.#onOutage(errorMessage(error)),
      );
      await new Promise<void>((resolve) => clock.setTimer(READ_MS, resolve));
      const problems = Object.values(await this.#probes.ready()).filter((problem) => problem !== null);
      if (this.#silentMs > 0) this.#onOutage(`it has answered no read for ${this.#silentMs} ms`);
      if (problems.length > 0) this.#onOutage(problems.join("; "));
    }
  }

  #onOutage(problem: string): void {
    const { server, report } = this.#options;
    report(violation("a connected member keeps serving", `${server.name}: ${problem}`, server.name));
  }
}
