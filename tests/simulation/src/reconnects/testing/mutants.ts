/** Variants of write resolution, watch replay and held connections that each lack one safety rule. */
import type { Edit } from "@vivarium/test-support/mutants";
import type { Plan, ReconnectFault } from "../plan.ts";

/** An edit that replaces one expression with the expression `to`. */
interface Mutation extends Edit {
  /** The part of `from` to replace, if the rest only makes the match unique. */
  readonly expression?: string;
}

interface Mutant {
  readonly bug: string;
  readonly mutations: readonly Mutation[];
  /** The number of voters. */
  readonly servers: number;
  /** The conditions under which the rule matters. */
  readonly plan: Partial<Plan>;
  /** The rule of the expected violation. A mutant that fails for another reason proves nothing. */
  readonly fails: RegExp;
}

const FENCE = "extensions/stream-fence.ts";
const OUTCOMES = "extensions/outcome-history.ts";
const EVENTS = "extensions/event-history.ts";
const CONNECTION = "connections/client-connection.ts";
const RESOLVER = "client/extensions/write-resolver.ts";
const RESOLUTION_PLAN = "client/extensions/resolution-plan.ts";
const POSITION = "client/watch-position.ts";

const WRONG_OUTCOME = /a write is applied once|a reported outcome is true/;
const WRONG_EVENTS = /a watcher gets|a gap starts/;

/** Not a bug: lowers the xid after which the client starts again at 1. */
const WRAPPING_XIDS: Mutation = {
  file: "client/exchange.ts",
  from: "const xid = this.#xid === MAX_XID",
  expression: "MAX_XID",
  to: "23",
};

/** A run that repeats the given faults, and has no other source of lost history. */
function only(faults: readonly ReconnectFault[], more: Partial<Plan> = {}): Partial<Plan> {
  return {
    rounds: Array.from({ length: 6 }, (_, round) => faults[round % faults.length] as ReconnectFault),
    isFullyCovered: false,
    observers: 0,
    clientServers: [],
    hasSlowElections: false,
    withoutExtensions: [],
    withoutHold: [],
    settings: [],
    sessionTimeoutMs: 60_000,
    cancelShare: 0,
    ...more,
  };
}

/** Observers of one observer master are one owner to the leader, so its owner check does not tell them apart. */
const OBSERVER_MASTERS = { observers: 2, clientServers: [4, 5], settings: ["observerMasterPort=2191"] };

export const MUTANTS: readonly Mutant[] = [
  // --- The leader's fence
  {
    bug: "the leader checks only the owner of a write whose stream was replaced",
    mutations: [
      {
        file: FENCE,
        from: "if (stream.id !== position.streamId) return refusal",
        expression: "refusal",
        to: "sessionError",
      },
    ],
    servers: 3,
    plan: only(["lateRequests"], OBSERVER_MASTERS),
    fails: WRONG_OUTCOME,
  },
  {
    bug: "the leader admits the writes of a stream after its END boundary",
    mutations: [
      { file: FENCE, from: "if (stream === undefined) return refusal", expression: "refusal", to: "ErrorCode.OK" },
    ],
    servers: 3,
    plan: only(["duplicateSession"], OBSERVER_MASTERS),
    fails: WRONG_OUTCOME,
  },
  {
    bug: "the leader logs no END boundary before another connection's write",
    mutations: [{ file: FENCE, from: "StreamBoundary.end", to: "undefined" }],
    servers: 1,
    plan: only(["duplicateSession"]),
    fails: WRONG_OUTCOME,
  },
  // --- The histories
  {
    bug: "a server reports the outcomes that it has although it has evicted others",
    mutations: [{ file: OUTCOMES, from: "if (offset === -1) return null", expression: "null", to: "offsets" }],
    servers: 1,
    plan: only(["lostReplies"], { settings: ["writeHistoryBytes=1024"] }),
    fails: WRONG_OUTCOME,
  },
  {
    bug: "a restarted server takes a stream that it has not recorded for an empty one",
    mutations: [
      { file: OUTCOMES, from: "segment.endZxid > fenceZxid) return -1", expression: "-1", to: "writer.int(0), 0" },
    ],
    servers: 1,
    plan: only(["kill"]),
    fails: WRONG_OUTCOME,
  },
  {
    bug: "the floor of the event history does not rise when events are evicted",
    mutations: [{ file: EVENTS, from: "Math.max(this.#floorZxid, chunk.lastZxid)", to: "this.#floorZxid" }],
    servers: 1,
    plan: only(["lostReplies"], { settings: ["watchHistoryBytes=256"] }),
    fails: WRONG_EVENTS,
  },
  {
    bug: "the event history claims to cover the time before the tree was exact",
    mutations: [{ file: EVENTS, from: "this.#floorZxid = zxid;", expression: "zxid", to: "0" }],
    servers: 1,
    plan: only(["kill"]),
    fails: WRONG_EVENTS,
  },
  // --- Held connections
  {
    bug: "a held connection drops its events",
    mutations: [{ file: CONNECTION, from: "this.#heldEvents.push(event.packet)", to: "undefined" }],
    servers: 3,
    plan: only(["leaderKill"]),
    fails: WRONG_EVENTS,
  },
  {
    bug: "a connection continues although its session has moved",
    mutations: [{ file: CONNECTION, from: "this.latestResumptionZxid > this.resumptionZxid", to: "false" }],
    servers: 3,
    // A write stream would refuse the late writes too.
    plan: only(["lateRequestsInNextTerm"], { withoutExtensions: [1, 2, 3] }),
    fails: /writes keep their order/,
  },
  // --- The client's resolution
  {
    bug: "the client resends writes whose outcomes are unknown",
    mutations: [{ file: RESOLVER, from: "if (isKnown)", expression: "isKnown", to: "true" }],
    servers: 1,
    plan: only(["kill"]),
    fails: WRONG_OUTCOME,
  },
  {
    bug: "the client keeps its anchor on a server without write resolution",
    mutations: [
      { file: RESOLVER, from: "this.#anchorZxid = NO_ANCHOR", expression: "NO_ANCHOR", to: "this.#anchorZxid" },
    ],
    servers: 3,
    plan: only(["lostReplies"], { withoutExtensions: [1], clientServers: [1, 2] }),
    fails: WRONG_OUTCOME,
  },
  {
    bug: "the client resends a write after an earlier one was aborted",
    mutations: [{ file: RESOLUTION_PLAN, from: "if (hasWriteFailed)", expression: "hasWriteFailed", to: "false" }],
    servers: 1,
    plan: only(["lateRequests"], { cancelShare: 0.3 }),
    fails: /a write is resent only if that is safe/,
  },
  {
    bug: "the client resends a write although a later one was applied",
    mutations: [
      {
        file: RESOLUTION_PLAN,
        from: "if (nextOutcome !== undefined)",
        expression: "nextOutcome !== undefined",
        to: "false",
      },
    ],
    servers: 1,
    plan: only(["lostReplies"], { settings: ["request_throttle_max_requests=3", "throttled_op_wait_time=2"] }),
    fails: /writes keep their order/,
  },
  {
    bug: "the client sends the writes that were queued behind a lost write",
    mutations: [
      { file: RESOLVER, from: "if (lostWrite === undefined)", expression: "lostWrite === undefined", to: "true" },
    ],
    servers: 1,
    plan: only(["kill"]),
    fails: /applied writes are a prefix/,
  },
  {
    bug: "a resent read may see a later write",
    mutations: [{ file: RESOLUTION_PLAN, from: "stat.mzxid < zxid", to: "true" }],
    servers: 1,
    plan: only(["lostReplies"]),
    fails: /a read sees no later write/,
  },
  // --- The client's watch replay
  {
    bug: "the client takes a transaction's first event for its last",
    mutations: [{ file: POSITION, from: "this.zxid = zxid - 1", expression: "zxid - 1", to: "zxid" }],
    servers: 1,
    plan: only(["truncatedReply"]),
    fails: WRONG_EVENTS,
  },
  {
    bug: "the client replays the events that it had received of an incomplete transaction",
    mutations: [{ file: POSITION, from: "zxid === this.#partialZxid", to: "false" }],
    servers: 1,
    plan: only(["truncatedReply"]),
    fails: WRONG_EVENTS,
  },
  {
    bug: "a watcher gets live events while it replays",
    mutations: [{ file: "client/watch-registry.ts", from: "!watcher.position.isLive", to: "false" }],
    servers: 1,
    plan: only(["reset"]),
    fails: WRONG_EVENTS,
  },
  {
    bug: "the client reports no gap when the watch replay fails",
    mutations: [
      { file: "client/extensions/watch-replay.ts", from: "position.zxid !== progress.latestZxid", to: "false" },
    ],
    servers: 1,
    plan: only(["kill"]),
    fails: WRONG_EVENTS,
  },
];

const VARIANTS: readonly (readonly Mutation[])[] = [...MUTANTS.map(({ mutations }) => mutations), [WRAPPING_XIDS]];

/**
 * The edits of all mutants at once. `globalThis.activeMutation` selects one by its index in `MUTANTS`, and the index
 * after the last selects `WRAPPING_XIDS`.
 */
export const SWITCHED_EDITS: readonly Edit[] = VARIANTS.flatMap((mutations, index) =>
  mutations.map(({ file, from, expression = from, to }) => {
    const choice = `(globalThis.activeMutation === ${index} ? (${to}) : (${expression}))`;
    return { file, from, to: from.replace(expression, choice) };
  }),
);
