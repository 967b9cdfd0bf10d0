/**
 * The records of getEvents, which reads a server's recent watch events one page at a time.
 *
 * @see docs/internals/protocol-extensions.md
 */
import { type Infer, int, number, record, requiredVector, ustring } from "../../jute/index.ts";

/** The maximum number of watched paths in one request. A client with more sends several. */
export const GET_EVENTS_MAX_PATHS = 4096;

export const GetEventsRequest = record({
  /** The first transaction to read. */
  fromZxid: number,
  /** How many changes of that transaction to skip. 0, or `nextChange` from the previous page. */
  fromChange: int,
  /** The size of the largest reply that the client accepts, including the reply header. */
  maxReplyBytes: int,
  persistentPaths: requiredVector(ustring),
  recursivePaths: requiredVector(ustring),
});
export type GetEventsRequest = Infer<typeof GetEventsRequest>;

/** What follows the events of a page. */
export const WatchReplayStatus = {
  /** Nothing: the client has every event up to the zxid in the reply header. */
  done: 0,
  /** Another page, which starts at `nextZxid` and `nextChange`. */
  more: 1,
  /** Events that the server no longer has, or that the client may no longer see. */
  gap: 2,
} as const;
export type WatchReplayStatus = (typeof WatchReplayStatus)[keyof typeof WatchReplayStatus];

/** `type` is an EventType. */
export const ReplayedEvent = record({ zxid: number, type: int, path: ustring });
export type ReplayedEvent = Infer<typeof ReplayedEvent>;

/** `status` is a WatchReplayStatus. */
export const GetEventsResponse = record({
  status: int,
  nextZxid: number,
  nextChange: int,
  events: requiredVector(ReplayedEvent),
});
export type GetEventsResponse = Infer<typeof GetEventsResponse>;
