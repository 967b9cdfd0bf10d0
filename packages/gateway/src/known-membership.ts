import { AuthFailedError, NoAuthError, SessionClosedRequireSaslAuthError, type ZooKeeper } from "@vivarium/client";
import { parseMembership, type VersionedMembership } from "@vivarium/core/protocol";
import type { Timer } from "@vivarium/core/runtime";

const POLL_INTERVAL_MS = 5000;
const SESSION_REFUSALS = [AuthFailedError, SessionClosedRequireSaslAuthError];

/** What a server tells the gateway in its process, even without a quorum. */
export interface OwnMembership {
  readonly serverId: number;
  /** The membership in the format of /zookeeper/config. Undefined unless a client without credentials may read it. */
  readonly publicText: string | undefined;
}

function parse(text: string | undefined): VersionedMembership | undefined {
  const membership = text === undefined ? undefined : parseMembership(text);
  return membership === undefined || "problem" in membership ? undefined : membership;
}

/**
 * Remembers the membership for the time without a quorum. The servers cannot check permissions then, so a caller gets
 * only what its own session has read, or what a caller without credentials could read.
 */
export class KnownMembership {
  readonly #bySession = new WeakMap<ZooKeeper, VersionedMembership>();
  #public: VersionedMembership | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  /** Returns the latest membership that this session may see. */
  of(zk: ZooKeeper, own: OwnMembership | undefined): VersionedMembership | undefined {
    const candidates = [parse(own?.publicText), this.#public, this.#bySession.get(zk)];
    return candidates.filter((each) => each !== undefined).sort((a, b) => b.version - a.version)[0];
  }

  /** Reads the membership and remembers it for this session, or forgets it if the servers refuse the session. */
  async read(zk: ZooKeeper, timeoutMs: number): Promise<"read" | "forbidden" | "sessionRefused" | "unavailable"> {
    try {
      const membership = parse((await zk.getConfig({ timeoutMs })).config);
      if (membership !== undefined) this.#bySession.set(zk, membership);
      return "read";
    } catch (error) {
      const isSessionRefused = SESSION_REFUSALS.some((kind) => error instanceof kind);
      if (!isSessionRefused && !(error instanceof NoAuthError)) return "unavailable";
      this.#bySession.delete(zk);
      return isSessionRefused ? "sessionRefused" : "forbidden";
    }
  }

  /**
   * Polls the membership with the session of callers without credentials. A watch would miss a change of permissions.
   * Polling ends if the servers require authentication, because they would log every attempt.
   * @param onChange called with the first membership and each new version
   */
  async poll(
    anonymous: () => ZooKeeper,
    onChange: (membership: VersionedMembership) => Promise<unknown>,
  ): Promise<void> {
    const zk = anonymous();
    const outcome = await this.read(zk, POLL_INTERVAL_MS);
    const before = this.#public;
    if (outcome !== "unavailable") this.#public = this.#bySession.get(zk);
    if (this.#public !== undefined && this.#public.version !== before?.version) await onChange(this.#public);
    if (this.#isClosed || outcome === "sessionRefused") return;
    const next = () => void this.poll(anonymous, onChange);
    this.#timer = zk.environment.clock.setTimer(POLL_INTERVAL_MS, next, { background: true });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}
