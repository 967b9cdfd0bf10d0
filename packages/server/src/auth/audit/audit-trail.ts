import type { BorrowedReader } from "@vivarium/core/jute";
import { type Id, sessionHex } from "@vivarium/core/protocol";
import type { AuthRegistry, TxnResult, WorkMeter } from "../../tree/index.ts";
import type { AuditEvent } from "./audit-event.ts";
import { type AuditedRequest, eventsOf, readAudited } from "./audited-write.ts";

export interface AuditTrailOptions {
  readonly auth: AuthRegistry;
  /** The user that the server runs as. */
  readonly serverUser: string;
  readonly record: (event: AuditEvent) => void;
}

/** The client connection on which a request arrived. */
interface AuditedClient {
  readonly sessionId: bigint;
  readonly authInfo: readonly Id[];
  readonly socket: { readonly remoteAddress: string };
}

/**
 * Longer user names are logged in full only once per client. A client can choose its names, and could flood the log
 * with them.
 */
const REPEATED_NAMES_LENGTH = 256;

/**
 * Records writes in the audit log. A write is recorded on the server that its client is connected to. The deletion of
 * ephemeral nodes at the end of a session is recorded on every server. Reads are not audited.
 *
 *   request ─► readAudited ─► (transaction is applied) ─► eventsOf ─► audit file or server log
 *
 * @see ZKAuditProvider
 */
export class AuditTrail {
  readonly #options: AuditTrailOptions;
  /** The identity lists whose long names have already been logged in full. */
  readonly #loggedInFull = new WeakSet<readonly Id[]>();

  constructor(options: AuditTrailOptions) {
    this.#options = options;
  }

  /**
   * Captures a request for auditing, or returns null if its type is not audited. `reader` must be at the request body,
   * and its offset is preserved.
   */
  captureRequest(connection: AuditedClient, type: number, reader: BorrowedReader): AuditedRequest | null {
    const write = readAudited(type, reader);
    if (write === undefined) return null;
    const session = `0x${sessionHex(connection.sessionId)}`;
    return { write, authInfo: connection.authInfo, client: { session, ip: connection.socket.remoteAddress } };
  }

  recordResult({ write, authInfo, client }: AuditedRequest, result: TxnResult, work: WorkMeter): void {
    const names = this.#namesOf(authInfo);
    for (const event of eventsOf(write, result)) {
      work.addText(event.znode?.length ?? 0);
      this.#options.record({ ...client, user: this.#abbreviateRepeatedNames(names, authInfo) || undefined, ...event });
    }
  }

  /** Records that a caller was authorized to run a protected admin command. */
  recordAdminCommand(command: string, ids: readonly Id[], ip: string): void {
    this.#options.record({ user: this.#namesOf(ids), ip, operation: `admin:${command}`, result: "invoked" });
  }

  #namesOf(ids: readonly Id[]): string {
    const users = this.#options.auth.clientInfo(ids).map(({ user }) => user);
    return users.filter((name) => name.trim() !== "").join(",");
  }

  #abbreviateRepeatedNames(names: string, ids: readonly Id[]): string {
    if (names.length <= REPEATED_NAMES_LENGTH) return names;
    if (this.#loggedInFull.has(ids)) return `${names.slice(0, REPEATED_NAMES_LENGTH)}...`;
    this.#loggedInFull.add(ids);
    return names;
  }

  /** Records the ephemeral nodes that were deleted when a session ended. */
  sessionEnded(sessionId: bigint, paths: Iterable<string>, work: WorkMeter): void {
    const { serverUser: user, record } = this.#options;
    const operation = "ephemeralZNodeDeletionOnSessionCloseOrExpire";
    const session = `0x${sessionHex(sessionId)}`;
    for (const znode of paths) {
      work.addText(znode.length);
      record({ session, user, operation, znode, result: "success" });
    }
  }

  serverStarted(): void {
    const { serverUser: user, record } = this.#options;
    record({ user, operation: "serverStart", result: "success" });
  }

  serverStopping(): void {
    const { serverUser: user, record } = this.#options;
    record({ user, operation: "serverStop", result: "invoked" });
  }
}
