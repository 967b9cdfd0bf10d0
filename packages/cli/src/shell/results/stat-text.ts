/** A node's Stat in the lines that zkCli writes and scripts read. */
import type { Stat } from "@vivarium/client";

/** Names and values in zkCli's order. */
export function statRows(stat: Stat): [name: string, value: string][] {
  return [
    ["cZxid", hex(stat.czxid)],
    ["ctime", dateText(stat.ctime)],
    ["mZxid", hex(stat.mzxid)],
    ["mtime", dateText(stat.mtime)],
    ["pZxid", hex(stat.pzxid)],
    ["cversion", String(stat.cversion)],
    ["dataVersion", String(stat.version)],
    ["aclVersion", String(stat.aversion)],
    ["ephemeralOwner", sessionText(stat.ephemeralOwner)],
    ["dataLength", String(stat.dataLength)],
    ["numChildren", String(stat.numChildren)],
  ];
}

export const statText = (stat: Stat): string =>
  statRows(stat)
    .map((row) => `${row.join(" = ")}\n`)
    .join("");

export const hex = (value: number | bigint): string => `0x${value.toString(16)}`;

/** A session's id as servers write it; in records it has a sign. */
export const sessionText = (id: bigint): string => hex(BigInt.asUintN(64, id));

/** As Java writes a date: "Thu Dec 17 18:11:28 UTC 2026", in the time zone of this process. */
export function dateText(ms: number): string {
  const date = new Date(ms);
  const [weekday, month, day, year, time] = date.toString().split(" ");
  return `${weekday} ${month} ${day} ${time} ${zoneOf(date)} ${year}`;
}

/** "CET" where one language has a name for the zone, "GMT+01:00" where none has. */
function zoneOf(date: Date): string {
  const names = ["en-GB", "en-US"].map((language) => {
    const parts = new Intl.DateTimeFormat(language, { timeZoneName: "short" }).formatToParts(date);
    return parts.find(({ type }) => type === "timeZoneName")?.value ?? "";
  });
  return names.find((name) => /^[A-Z]+$/.test(name)) ?? names[0] ?? "";
}
