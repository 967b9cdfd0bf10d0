/** Formats a transaction as a line of text or as JSON fields. */
import {
  type ACL,
  errorName,
  isResumption,
  OPEN_ACL_UNSAFE,
  opName,
  StreamBoundary,
  streamBoundaryOf,
  type Txn,
  type TxnBody,
  type TxnHeader,
} from "@vivarium/core/protocol";
import { aclText, dataFields, dataText, pathText, sessionText, zxidText } from "../format.ts";

export type TxnFields = { readonly op: string; readonly [field: string]: unknown };

/** `2026-11-23T03:48:57.120Z session 0x1… cxid 0x1 zxid 0x2 create /app "x"` */
export const txnText = (txn: Txn): string =>
  `${headerText(txn.header)} ${isResumption(txn) ? RESUMPTION : bodyText(txn.body)}`;

/** The name of a session's resumption. It is logged as an error, but is not a failed write. */
export const RESUMPTION = "resumeSession";

function headerText({ time, clientId, cxid, zxid }: TxnHeader): string {
  return `${timeText(time)} session ${sessionText(clientId)} cxid 0x${(cxid >>> 0).toString(16)} zxid ${zxidText(zxid)}`;
}

/** Caches the last formatted second. Many transactions share it, and date formatting is the slowest step. */
let lastSecond = { secondMs: Number.NaN, text: "" };

/** Formats a timestamp as ISO 8601. A value outside the range of `Date`, as in a corrupt file, is shown as a number. */
export function timeText(ms: number): string {
  const secondMs = Math.floor(ms / 1000) * 1000;
  if (secondMs !== lastSecond.secondMs) {
    const date = new Date(secondMs);
    if (Number.isNaN(date.getTime())) return String(ms);
    lastSecond = { secondMs, text: date.toISOString().slice(0, -4) };
  }
  return `${lastSecond.text}${String(ms - secondMs).padStart(3, "0")}Z`;
}

const BOUNDARY_NAMES = {
  [StreamBoundary.open]: "openStream",
  [StreamBoundary.continue]: "continueStream",
  [StreamBoundary.end]: "endStream",
};

/** The name of a transaction's operation. A stream boundary is logged as an error, but is not a failed write. */
export function txnName(body: TxnBody): string {
  return streamBoundaryOf(body) === undefined ? opName(body.type) : "boundary";
}

function bodyText(body: TxnBody): string {
  const name = txnName(body);
  const boundary = streamBoundaryOf(body);
  if (boundary !== undefined) return `${name} ${BOUNDARY_NAMES[boundary]}`;
  if ("txns" in body) return `${name} [${body.txns.map(bodyText).join("; ")}]`;
  if ("err" in body) return `${name} ${errorName(body.err)}`;
  if ("timeOut" in body) return `${name} ${body.timeOut} ms`;
  if ("paths2Delete" in body) return [name, ...Array.from(body.paths2Delete, (path) => pathText(path))].join(" ");
  const data = "data" in body ? ` ${dataText(body.data)}` : "";
  const version = "version" in body ? ` version ${body.version}` : "";
  const ephemeral = "ephemeral" in body && body.ephemeral ? " ephemeral" : "";
  const ttl = "ttl" in body ? ` ttl ${body.ttl} ms` : "";
  const acl =
    "acl" in body && !isOpen(body.acl) ? ` acl ${body.acl.map((entry) => pathText(aclText(entry))).join(",")}` : "";
  return `${name} ${pathText(body.path)}${data}${version}${ephemeral}${ttl}${acl}`;
}

const isOpen = (acl: readonly ACL[]): boolean =>
  acl === OPEN_ACL_UNSAFE || (acl.length === 1 && acl.every((entry) => aclText(entry) === "world:anyone:cdrwa"));

export function txnFields(txn: Txn): TxnFields {
  const { header, body, digest } = txn;
  return {
    time: timeText(header.time),
    session: sessionText(header.clientId),
    cxid: header.cxid,
    zxid: zxidText(header.zxid),
    ...(isResumption(txn) ? { op: RESUMPTION } : bodyFields(body)),
    ...(digest === null ? {} : { digest: digestText(digest) }),
  };
}

const digestText = ({ high, low }: { high: number; low: number }): string =>
  [high, low].map((half) => (half >>> 0).toString(16).padStart(8, "0")).join("");

function bodyFields(body: TxnBody): TxnFields {
  const op = txnName(body);
  const boundary = streamBoundaryOf(body);
  if (boundary !== undefined) return { op, boundary: BOUNDARY_NAMES[boundary] };
  if ("txns" in body) return { op, txns: body.txns.map(bodyFields) };
  if ("err" in body) return { op, error: errorName(body.err) };
  if ("paths2Delete" in body) return { op, paths2Delete: [...body.paths2Delete] };
  const { type: _, ...fields } = body;
  return {
    op,
    ...fields,
    ...("data" in fields ? dataFields(fields.data) : {}),
    ...("acl" in fields ? { acl: fields.acl.map(aclText) } : {}),
  };
}
