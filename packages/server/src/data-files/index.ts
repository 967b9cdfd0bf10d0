/**
 * Tools for a server's data files: list, verify, repair and follow logs, show a node's history, and summarize and
 * compare snapshots.
 */

export { aclText, dataFields, dataText, pathText, quoted, sessionText, zxidText } from "./format.ts";
export { LineBuffer } from "./line-buffer.ts";
export { type DeleteSeries, findDeleteSeries } from "./logs/delete-series.ts";
export { followLog } from "./logs/follow-log.ts";
export { FormerTenants } from "./logs/former-tenants.ts";
export { logFilesAt, versionDirectory } from "./logs/log-files.ts";
export { LogWalk } from "./logs/log-walk.ts";
export { changeFields, changeText, historyOf, type NodeChange } from "./logs/node-history.ts";
export { endText, isDamaged, type LogRecord, readLogFile, recordOf } from "./logs/read-log.ts";
export { type HistoryReader, readableChange } from "./logs/readable-change.ts";
export { type RewriteResult, rewriteLog } from "./logs/rewrite-log.ts";
export { isBelow, type Selection, selectedPart } from "./logs/selection.ts";
export { timeText, txnFields, txnText } from "./logs/txn-text.ts";
export { type LogFindings, type LogReport, verifyLogs, verifyWithoutLogs } from "./logs/verify-log.ts";
export { compareSnapshots, type Difference } from "./snapshots/compare.ts";
export { type NodeEntry, readEntries, type SnapshotInfo, snapshotFileAt } from "./snapshots/read-nodes.ts";
export { type Summary, summarize } from "./snapshots/summary.ts";
export { type DataFiles, PastTree, zxidAt } from "./tree-at.ts";
export { type Verification, VerifyingLogReplay, verifyLogDigests, verifySnapshot } from "./verify-digests.ts";
