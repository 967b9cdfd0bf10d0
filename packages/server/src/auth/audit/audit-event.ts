import { escapeControls } from "@vivarium/core/runtime";

/** One audit log entry. The fields and their order match Apache ZooKeeper. @see AuditEvent */
export interface AuditEvent {
  /** The session ID in hexadecimal, with the prefix "0x". */
  readonly session?: string | undefined;
  /**
   * The client's authenticated user names, separated by commas. For an action that the server initiates, the server's
   * user.
   */
  readonly user?: string | undefined;
  readonly ip?: string | undefined;
  readonly operation: string;
  readonly znode?: string | undefined;
  readonly znodeType?: string | undefined;
  readonly acl?: string | undefined;
  readonly result: "success" | "failure" | "invoked";
}

const FIELD_NAMES = [
  ["session", "session"],
  ["user", "user"],
  ["ip", "ip"],
  ["operation", "operation"],
  ["znode", "znode"],
  ["znodeType", "znode_type"],
  ["acl", "acl"],
  ["result", "result"],
] as const satisfies readonly (readonly [keyof AuditEvent, string])[];

/** Returns the fields that are set, with Apache's names and in Apache's order. */
export function fieldsOf(event: AuditEvent): [name: string, value: string][] {
  return FIELD_NAMES.flatMap(([field, name]) => {
    const value = event[field];
    return value === undefined ? [] : [[name, value]];
  });
}

export type AuditFormat = (event: AuditEvent, atMs: number) => string;

/** The logger name that the appender in Apache's conf/logback.xml writes. */
const LOGGER = "o.a.z.a.Slf4jAuditLogger";

/**
 * Formats an event as Apache does, except that control characters are escaped, so that a client cannot forge a line.
 */
export const apacheFormat: AuditFormat = (event, atMs) => {
  const level = event.result === "failure" ? "ERROR" : "INFO";
  const fields = fieldsOf(event).map(([name, value]) => `${name}=${escapeControls(value)}`);
  return `${localTime(new Date(atMs))} ${level} ${LOGGER}: ${fields.join("\t")}\n`;
};

export const jsonFormat: AuditFormat = (event, atMs) =>
  `${escapeControls(JSON.stringify({ time: new Date(atMs).toISOString(), ...Object.fromEntries(fieldsOf(event)) }))}\n`;

/** Formats a date in local time, as in `2026-12-17 18:11:27,123`. */
function localTime(date: Date): string {
  const twoDigits = (value: number): string => String(value).padStart(2, "0");
  const day = [date.getFullYear(), twoDigits(date.getMonth() + 1), twoDigits(date.getDate())].join("-");
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(twoDigits).join(":");
  return `${day} ${time},${String(date.getMilliseconds()).padStart(3, "0")}`;
}
