import { Capability } from "@vivarium/core/protocol";
import type { ServerConfig } from "../config/index.ts";
import { type ClientListener, type EndedTerm, SUCCESSOR_PARK_MS } from "../connections/index.ts";
import type { NotKeptReason } from "../metrics/index.ts";
import type { ZooKeeperServer } from "../service/index.ts";
import type { Membership } from "../zab/index.ts";
import type { ElectionDriver } from "./election/election-driver.ts";
import type { EndOfTerm, Term } from "./term/term.ts";

export interface ConnectionHoldOptions {
  readonly config: Pick<ServerConfig, "connectionHoldMs" | "leaderTransferTimeoutMs">;
  readonly membership: Membership;
  readonly listener: ClientListener;
  readonly election: Pick<ElectionDriver, "hasAnnounced" | "hasHeardFrom" | "poll">;
}

/**
 * Decides whether a member holds its client connections when a term ends, and whether they continue in a later term.
 * `HeldConnections` checks each connection. See docs/internals/held-connections.md.
 */
export class ConnectionHold {
  readonly #options: ConnectionHoldOptions;

  constructor(options: ConnectionHoldOptions) {
    this.#options = options;
  }

  /** How long a leader waits for the requests in progress before it hands over; 0 if no connection would be kept. */
  get drainTimeoutMs(): number {
    return this.#isPossible ? this.#options.config.leaderTransferTimeoutMs : 0;
  }

  /** Whether this server has the setting, and no voter is known to lack it. */
  get #isPossible(): boolean {
    const { config, election } = this.#options;
    return config.connectionHoldMs > 0 && !this.#votersWithoutAnnouncement.some((id) => election.hasHeardFrom(id));
  }

  get #votersWithoutAnnouncement(): number[] {
    const { membership, election } = this.#options;
    return membership.allKnownVoters.filter(
      (id) => id !== membership.id && !election.hasAnnounced(id, Capability.heldConnections),
    );
  }

  /**
   * Ends the service of a term, and makes new connections wait for the next one. Connections that are still held from an
   * earlier term keep their deadlines.
   *
   * @param isEstablished whether the term has served. Attempts that fail do not prolong the wait of new connections.
   */
  onTermEnded(term: Term, end: EndOfTerm, isEstablished: boolean): void {
    const { listener, config } = this.#options;
    listener.suspendService("this server has lost its quorum", this.#holdFor(term, end));
    const electionMs = isEstablished ? config.connectionHoldMs : 0;
    const waitMs = Math.max(electionMs, end.successor === undefined ? 0 : SUCCESSOR_PARK_MS);
    if (end.hasTimedOut) listener.stopAwaitingSuccessor();
    else if (waitMs > 0) listener.awaitSuccessor(waitMs);
  }

  #holdFor({ epoch, leaderCapabilities }: Term, end: EndOfTerm): EndedTerm | NotKeptReason {
    if (!this.#isPossible || (leaderCapabilities & Capability.heldConnections) === 0) return "unsupported";
    if (end.hasTimedOut) return "sync_limit";
    return { epoch, leaderCapabilities, holdMs: this.#options.config.connectionHoldMs };
  }

  /** Asks the voters that have never sent a notification to this server, as after a reconfig or on an observer. */
  onElected(): void {
    const { listener, election } = this.#options;
    if (listener.held.size === 0) return;
    for (const id of this.#votersWithoutAnnouncement) if (!election.hasHeardFrom(id)) election.poll(id);
  }

  /** Continues the held connections in a term that has started to serve, or closes them. */
  onServing(term: Term, server: ZooKeeperServer): void {
    const { listener } = this.#options;
    const { held } = listener;
    if (listener.service !== server) {
      listener.stopAwaitingSuccessor();
      return held.closeAll("unsupported");
    }
    held.closeIf((ended) => refusalOf(ended, term));
    if (held.size === 0) return;
    const sessions = [...held.connections()].flatMap(({ session }) => (session?.isLocal === false ? [session] : []));
    term.reportSessions(sessions, () => {
      // A learner applies its last commits, and so completes its syncs, after its term has ended.
      if (listener.service !== server) return;
      if (this.#votersWithoutAnnouncement.length > 0) held.closeAll("unsupported");
      else server.continueHeld();
    });
  }
}

/** Why the connections of an ended term cannot continue in this one; null if they can. */
function refusalOf(ended: EndedTerm, { epoch, leaderCapabilities }: Term): NotKeptReason | null {
  if (epoch <= ended.epoch) return "same_epoch";
  // A client has been told once, on this connection, which extensions it can use.
  const needed = Capability.heldConnections | (ended.leaderCapabilities & Capability.protocolExtensions);
  return (leaderCapabilities & needed) === needed ? null : "unsupported";
}
