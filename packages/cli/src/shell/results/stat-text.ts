import type { Stat } from "@vivarium/client";

/** Returns the fields of a Stat with zkCli's names and order, which scripts rely on. */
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

/** Formats a session ID as unsigned hexadecimal, as servers do. On the wire it is a signed integer. */
export const sessionText = (id: bigint): string => hex(BigInt.asUintN(64, id));

/** Formats a date like Java's `Date.toString()`, in the local time zone: "Thu Dec 17 18:11:28 UTC 2026". */
function dateText(ms: number): string {
  const date = new Date(ms);
  const [weekday, month, day, year, time] = date.toString().split(" ");
  return `${weekday} ${month} ${day} ${time} ${zoneOf(date)} ${year}`;
}

/** Returns the time zone's abbreviation, such as "CET", or a GMT offset if neither English locale has one. */
function zoneOf(date: Date): string {
  const names = ["en-GB", "en-US"].map((language) => {
    const parts = new Intl.DateTimeFormat(language, { timeZoneName: "short" }).formatToParts(date);
    return parts.find(({ type }) => type === "timeZoneName")?.value ?? "";
  });
  return names.find((name) => /^[A-Z]+$/.test(name)) ?? names[0] ?? "";
}
