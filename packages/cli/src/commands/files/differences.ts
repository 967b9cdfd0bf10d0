/** Formats the differences between two trees, as text lines (+, - and ~) or as JSON fields. */

import { escapeControls } from "@vivarium/core/base";
import {
  aclText,
  type Difference,
  dataFields,
  dataText,
  type NodeEntry,
  pathText,
  sessionText,
  timeText,
  zxidText,
} from "@vivarium/server/internal/data-files";

/** Returns the differences, sorted by path. Nodes that differ only in versions and times count as equal. */
export function differencesBetween(
  before: ReadonlyMap<string, NodeEntry>,
  after: ReadonlyMap<string, NodeEntry>,
): Difference[] {
  const paths = [...new Set([...before.keys(), ...after.keys()])].sort();
  return paths
    .map((path) => ({ path, left: before.get(path) ?? null, right: after.get(path) ?? null }))
    .filter(({ left, right }) => left === null || right === null || contentOf(left) !== contentOf(right));
}

const contentOf = ({ data, acl, kind, ttlMs }: NodeEntry): string =>
  JSON.stringify([dataFields(data), acl.map(aclText).sort(), kind, ttlMs]);

/**
 * Formats a difference as one line that starts with + (added), - (removed) or ~ (changed).
 * @param withStat whether to include versions, zxids and times
 */
export function differenceText({ path, left, right }: Difference, withStat = false): string {
  if (left === null) return `+ ${pathText(path)} ${dataText(right?.data ?? null)}\n`;
  if (right === null) return `- ${pathText(path)} ${dataText(left.data)}\n`;
  return `~ ${pathText(path)} ${changedParts(left, right, withStat).join(", ")}\n`;
}

function changedParts(left: NodeEntry, right: NodeEntry, withStat: boolean): string[] {
  const [before, after] = [left, right].map((node) => ({
    ...contentParts(node),
    ...(withStat ? statParts(node) : {}),
  })) as [Readonly<Record<string, string>>, Readonly<Record<string, string>>];
  return Object.keys(before)
    .filter((name) => before[name] !== after[name])
    .map((name) => `${name === "data" ? "" : `${name} `}${before[name]} → ${after[name]}`);
}

function contentParts({ data, acl, kind, ttlMs, stat }: NodeEntry): object {
  return {
    data: dataText(data),
    acl: escapeControls(acl.map(aclText).sort().join(",")),
    kind: ttlMs === undefined ? kind : `${kind} ${ttlMs} ms`,
    owner: sessionText(stat.ephemeralOwner),
  };
}

function statParts({ stat }: NodeEntry): object {
  return {
    version: String(stat.version),
    "acl version": String(stat.aversion),
    "child version": String(stat.cversion),
    "created by": zxidText(stat.czxid),
    "changed by": zxidText(stat.mzxid),
    "children changed by": zxidText(stat.pzxid),
    "created at": timeText(stat.ctime),
    "changed at": timeText(stat.mtime),
  };
}

export const differenceFields = ({ path, left, right }: Difference): object => ({
  path,
  left: left === null ? null : nodeFields(left),
  right: right === null ? null : nodeFields(right),
});

/** Returns all fields of a node for JSON output. */
export function nodeFields({ data, acl, kind, ttlMs, stat }: NodeEntry): object {
  return {
    ...dataFields(data),
    kind,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    acl: acl.map(aclText),
    ...stat,
    czxid: zxidText(stat.czxid),
    mzxid: zxidText(stat.mzxid),
    pzxid: zxidText(stat.pzxid),
    ephemeralOwner: sessionText(stat.ephemeralOwner),
  };
}
