/** Creates, reuses and deletes the marker nodes of exactly-once transactions. See journal.ts for their purpose. */
import {
  type ACL,
  CreateMode,
  childPath,
  NoAuthError,
  NoNodeError,
  Perms,
  RequestError,
  SessionExpiredError,
  type Timer,
  type ZooKeeper,
} from "@vivarium/client";
import {
  type Deadline,
  ignoring,
  isClientTerminated,
  NO_TIMEOUT,
  REPORT_QUOTA,
  retry,
  retryInSession,
  runDetached,
} from "@vivarium/client/internal";
import { reportError } from "./background-errors.ts";
import { aclOption } from "./parents.ts";
import { perClient } from "./per-client.ts";

export { isMarker } from "@vivarium/client/internal";

/** A marker is deleted at the second sweep after its last use, so it is idle for less than a second. */
const SWEEP_INTERVAL_MS = 400;
/** A marker is no longer used once it reaches this version, well before the int32 overflows. */
const MAX_VERSION = 2 ** 30;

/** The parent and the ACL of markers. Recipes of one client share their markers if both are equal. */
export interface MarkerPlace {
  readonly parent: string;
  readonly acl: ACL[] | undefined;
  readonly key: string;
}

/** Describes a place. Identities that may create nodes under `recipeAcl` may also read and update the markers. */
export function markerPlace(parent: string, recipeAcl: ACL[] | undefined): MarkerPlace {
  const acl = recipeAcl?.map(({ id, perms }) => ({
    id,
    perms: (perms & Perms.CREATE) === 0 ? perms : perms | Perms.READ | Perms.WRITE,
  }));
  return { parent, acl, key: JSON.stringify([parent, acl]) };
}

/** An ephemeral node that serves one transaction at a time. */
export interface Marker {
  readonly place: MarkerPlace;
  readonly path: string;
  readonly sessionId: bigint;
  version: number;
  /** Whether the marker was used since the last sweep. */
  wasUsed: boolean;
}

/** The idle markers of one client. It holds no timer or listener while there are none. */
class MarkerPool {
  readonly #zk: ZooKeeper;
  readonly #idle = new Map<string, Marker[]>();
  /** Markers whose deletion an ACL denied. They are reused, so that they do not accumulate. */
  readonly #undeletable = new WeakSet<Marker>();
  #sweep: { readonly timer: Timer; readonly unsubscribe: () => void } | undefined;

  constructor(zk: ZooKeeper) {
    this.#zk = zk;
  }

  /** Takes an idle marker of the current session, if there is one. */
  take({ key }: MarkerPlace): Marker | undefined {
    const markers = this.#idle.get(key) ?? [];
    const sessionId = this.#zk.session.id;
    let marker = markers.pop();
    while (marker !== undefined && marker.sessionId !== sessionId) marker = markers.pop();
    if (markers.length === 0) this.#idle.delete(key);
    return marker;
  }

  /**
   * Creates a marker. The first request is sent synchronously, so that the caller can pipeline its reads behind it.
   * @throws NoNodeError, NoAuthError, QuotaExceededError, AbortError, RequestTimeoutError, SessionExpiredError
   */
  create(place: MarkerPlace, deadline: Deadline): Promise<Marker> {
    const zk = this.#zk;
    const { signal } = deadline;
    const options = { mode: CreateMode.EPHEMERAL, ...aclOption(place.acl), ...NO_TIMEOUT, ...(signal && { signal }) };
    const attempt = async (): Promise<Marker> => {
      deadline.check();
      const guid = Buffer.from(zk.environment.random.bytes(16)).toString("hex");
      const marker = { place, path: childPath(place.parent, `_vivarium-${guid}.journal`), version: 0, wasUsed: true };
      try {
        const { stat } = await zk.create(marker.path, null, options);
        return { ...marker, sessionId: stat.ephemeralOwner };
      } catch (error) {
        if (error instanceof RequestError && error.mayHaveHappened) this.discard({ ...marker, sessionId: 0n });
        deadline.check();
        throw error;
      }
    };
    return retry(zk, attempt, { deadline, ...REPORT_QUOTA, onUnknownOutcome: "ignore" });
  }

  /** Keeps a marker for the next transaction, or until it has been idle for a while. */
  release(marker: Marker): void {
    if (isClientTerminated(this.#zk)) return;
    if (marker.version >= MAX_VERSION) {
      this.discard(marker);
      return;
    }
    marker.wasUsed = true;
    const markers = this.#idle.get(marker.place.key);
    if (markers === undefined) this.#idle.set(marker.place.key, [marker]);
    else markers.push(marker);
    if (!this.#undeletable.has(marker)) this.#scheduleSweep();
  }

  /** Deletes a marker in the background. The request is sent at once, so later requests do not see the node. */
  discard(marker: Marker): void {
    const zk = this.#zk;
    const { path } = marker;
    retryInSession(zk, () => zk.delete(path, NO_TIMEOUT))
      .catch(ignoring(NoNodeError, SessionExpiredError))
      .catch((error) => {
        if (!this.#undeletable.has(marker)) {
          reportError({ zk, recipe: "journal marker", path }, "it remains until the session ends", error);
        }
        if (!(error instanceof NoAuthError) || marker.version >= MAX_VERSION) return;
        this.#undeletable.add(marker);
        this.release(marker);
      });
  }

  #scheduleSweep(): void {
    const zk = this.#zk;
    this.#sweep ??= runDetached(() => ({
      timer: zk.environment.clock.setTimer(SWEEP_INTERVAL_MS, () => this.#deleteUnused(), { background: true }),
      unsubscribe: zk.onSessionEvent(({ type }) => {
        if (type !== "expired" && !isClientTerminated(zk)) return;
        this.#idle.clear();
        this.#cancelSweep();
      }),
    }));
  }

  #cancelSweep(): void {
    this.#sweep?.timer.cancel();
    this.#sweep?.unsubscribe();
    this.#sweep = undefined;
  }

  #deleteUnused(): void {
    this.#cancelSweep();
    const markers = [...this.#idle.values()].flat();
    this.#idle.clear();
    for (const marker of markers) {
      if (marker.wasUsed || this.#undeletable.has(marker)) this.release(marker);
      else this.discard(marker);
      marker.wasUsed = false;
    }
  }
}

export const markerPoolOf = perClient((zk) => new MarkerPool(zk));
