import { unreachable } from "@vivarium/core/base";
import type { Session } from "./session.ts";
import type { ResumeAnswer, Resumption, SessionPolicy } from "./session-policy.ts";

/**
 * The global sessions as seen by a server without a quorum. It cannot validate a known session, so that client must try
 * another server. A session that this server has never seen is treated as expired.
 * @see ReadOnlyZooKeeperServer
 */
export class UnreachableSessions implements SessionPolicy {
  readonly size = 0;
  readonly #isKnown: (id: bigint) => boolean;

  /** @param isKnown whether the session existed when this server last had a quorum */
  constructor(isKnown: (id: bigint) => boolean) {
    this.#isKnown = isKnown;
  }

  resume({ id }: Resumption, answer: ResumeAnswer): void {
    answer(this.#isKnown(id) ? "unknown" : "expired");
  }

  create(): Session {
    return unreachable("without a quorum all new sessions are local");
  }

  get(): undefined {}

  all(): [] {
    return [];
  }

  expirySets(): null {
    return null;
  }

  expire(): [] {
    return [];
  }

  touch(): boolean {
    return false;
  }

  keepAlive(): void {}

  track(): void {}

  take(): void {}

  remove(): void {}
}
