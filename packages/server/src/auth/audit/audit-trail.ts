/**
 * Who changed what, on the server that the client is connected to; and what the end of a session deletes, on every server.
 * Reads are not audited. @see ZKAuditProvider
 *
 *   request ─► readAudited ─► (its transaction is applied) ─► eventsOf ─► audit file, or the server's own log
 */
import type { Reader } from "@vivarium/core/jute";
import { type Id, sessionHex } from "@vivarium/core/protocol";
import type { AuthRegistry, TxnResult } from "../../tree/index.ts";
import type { AuditEvent } from "./audit-event.ts";
import { type AuditedRequest, eventsOf, readAudited } from "./audited-write.ts";

export interface AuditTrailOptions {
  readonly auth: AuthRegistry;
  /** As whom the server runs. */
  readonly serverUser: string;
  readonly record: (event: AuditEvent) => void;
}

/** A server's end of the connection that a request has come by. */
interface AuditedClient {
  readonly sessionId: bigint;
  readonly authInfo: readonly Id[];
  readonly socket: { readonly remoteAddress: string };
}

/** Longer names stand in a client's first line only: anybody can make them up, and would flood the log with them. */
const REPEATED_NAMES_LENGTH = 256;

export class AuditTrail {
  readonly #options: AuditTrailOptions;
  /** Whose long names have been written. */
  readonly #introduced = new WeakSet<readonly Id[]>();

  constructor(options: AuditTrailOptions) {
    this.#options = options;
  }

  /** `reader` stands at the request's record, and is left there. Null: this is not audited. */
  asked(connection: AuditedClient, type: number, reader: Reader): AuditedRequest | null {
    const write = readAudited(type, reader);
    if (write === undefined) return null;
    const session = `0x${sessionHex(connection.sessionId)}`;
    return { write, authInfo: connection.authInfo, who: { session, ip: connection.socket.remoteAddress } };
  }

  done({ write, authInfo, who }: AuditedRequest, result: TxnResult): void {
    const names = this.#namesOf(authInfo);
    for (const event of eventsOf(write, result)) {
      this.#options.record({ ...who, user: this.#shortened(names, authInfo) || undefined, ...event });
    }
  }

  /** Somebody has been let in to a guarded command of the admin server. */
  commanded(command: string, ids: readonly Id[], ip: string): void {
    this.#options.record({ user: this.#namesOf(ids), ip, operation: `admin:${command}`, result: "invoked" });
  }

  #namesOf(ids: readonly Id[]): string {
    const users = this.#options.auth.clientInfo(ids).map(({ user }) => user);
    return users.filter((name) => name.trim() !== "").join(",");
  }

  #shortened(names: string, ids: readonly Id[]): string {
    if (names.length <= REPEATED_NAMES_LENGTH) return names;
    if (this.#introduced.has(ids)) return `${names.slice(0, REPEATED_NAMES_LENGTH)}...`;
    this.#introduced.add(ids);
    return names;
  }

  /** A session has ended, and these ephemeral nodes with it. */
  sessionEnded(sessionId: bigint, paths: readonly string[]): void {
    const { serverUser: user, record } = this.#options;
    const operation = "ephemeralZNodeDeletionOnSessionCloseOrExpire";
    const session = `0x${sessionHex(sessionId)}`;
    for (const znode of paths) record({ session, user, operation, znode, result: "success" });
  }

  serverStarted(): void {
    const { serverUser: user, record } = this.#options;
    record({ user, operation: "serverStart", result: "success" });
  }

  serverStops(): void {
    const { serverUser: user, record } = this.#options;
    record({ user, operation: "serverStop", result: "invoked" });
  }
}
