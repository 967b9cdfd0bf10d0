/**
 * The sessions of the whole ensemble, seen from a server without a quorum: nobody can say whether one still lives, so its
 * client is to ask another server. What this server has never heard of is taken for expired. @see ReadOnlyZooKeeperServer
 */
import { broken } from "@vivarium/core/base";
import type { Session } from "./session.ts";
import type { Resumed, Resumption, SessionPolicy } from "./session-policy.ts";

export class UnreachableSessions implements SessionPolicy {
  readonly size = 0;
  readonly #isKnown: (id: bigint) => boolean;

  /** @param isKnown whether the ensemble has had this session, when this server last heard of it */
  constructor(isKnown: (id: bigint) => boolean) {
    this.#isKnown = isKnown;
  }

  resume({ id }: Resumption, answer: (session: Resumed) => void): void {
    answer(this.#isKnown(id) ? "unknown" : "expired");
  }

  create(): Session {
    return broken("without a quorum all new sessions are local");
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
