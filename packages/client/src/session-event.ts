/**
 * The state of a client's session.
 *
 * ```text
 * connecting ─► connected / readOnly ─► suspended ─► maybeExpired ─► expired
 *                     ▲                     │              │
 *                     └─────────────────────┴──────────────┘   session resumed
 * ```
 *
 * `closed` and `authFailed` can follow any state and are final. `expired` is final only if `renewSession` is false.
 * Otherwise the client starts again at `connecting`.
 */
export type SessionState =
  /** No session yet. */
  | "connecting"
  /** Connected to a server with a quorum. */
  | "connected"
  /** Connected to a server without a quorum. Only reads work, and they may be stale. */
  | "readOnly"
  /** Disconnected, but the session cannot have expired yet. */
  | "suspended"
  /** By the client's clock, the session may have expired. Act as if its ephemeral nodes were gone. */
  | "maybeExpired"
  | "expired"
  | "authFailed"
  | "closed";

/**
 * A change in the session or its connection, discriminated by `type`. See {@link SessionState} for the states. The other
 * events are:
 *
 * - `stalled`: this process was paused, because its event loop was blocked or the machine was suspended.
 * - `connectFailed`: one connection attempt failed. The client keeps trying.
 * - `serversChanged`: the server list was replaced.
 */
export type SessionEvent =
  | {
      type: "connected" | "readOnly";
      sessionId: bigint;
      /** The negotiated session timeout in milliseconds. */
      timeoutMs: number;
      /** The server's "host:port". */
      server: string;
      /** True if the previous session was resumed. A new session has none of its ephemeral nodes. */
      resumed: boolean;
    }
  | {
      type: "suspended";
      sessionId: bigint;
      /** The "host:port" of the server that the client was connected to. */
      server: string;
      /** Why the connection was lost. */
      error: Error;
      /** Milliseconds until the session may expire. */
      remainingMs: number;
    }
  | {
      type: "maybeExpired";
      sessionId: bigint;
      /** Milliseconds since the earliest time at which the session could have expired. */
      lateMs: number;
    }
  | {
      type: "expired";
      sessionId: bigint;
      /** "server" if a server reported the expiry, or "client" if `giveUpAfterMs` passed without reaching one. */
      by: "server" | "client";
    }
  | {
      type: "stalled";
      /** How late the client's timer fired, in milliseconds. */
      lateMs: number;
    }
  | {
      type: "connectFailed";
      /** The server's "host:port", or the `dns-srv://` name if the lookup failed. */
      server: string;
      /** Why the attempt failed. */
      error: Error;
      /** Milliseconds until the next attempt. */
      retryInMs: number;
    }
  | {
      type: "serversChanged";
      /** The new list, as "host:port" strings. */
      servers: string[];
    }
  | {
      type: "authFailed";
      /** The scheme of the rejected credential. */
      scheme: string;
    }
  | { type: "closed" };

/** Formats a session id as the servers log it, such as "0x100000000000001". */
export function formatSessionId(id: bigint): string {
  return `0x${BigInt.asUintN(64, id).toString(16)}`;
}

/** The values needed to resume a session, for example in another process. */
export interface SessionInfo {
  /** The session id, or 0 before the first connection. */
  id: bigint;
  /** The session password. Keep it secret: it allows taking over the session. `JSON.stringify` omits it. */
  password: Uint8Array;
  /** The highest zxid that the session has seen. The client does not use a server that is behind it. */
  lastZxid?: number;
}
