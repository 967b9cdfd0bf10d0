// The membership lines of a configuration, and what they need beside them.
// Facts: reference/disk-format.md section 6; QuorumPeerConfig.parseDynamicConfig.

import {
  type Member,
  parseGroupLine,
  parseMembership,
  parseServerLine,
  Role,
  readWholeNumber,
  type VersionedMembership,
  zxidCounter,
} from "@vivarium/core/protocol";
import type { ConfigProblem } from "./config-error.ts";
import { type Given, place, type Readings } from "./readings.ts";

/**
 * Parses server.N, group.N and weight.N lines, with an error for each that makes no sense. Undefined if there is one: what
 * the others lack without it is not worth telling.
 */
export function readMembership({ patterned, values, errors }: Readings): VersionedMembership | undefined {
  const errorsBefore = errors.length;
  const members: Member[] = [];
  const groups = new Map<number, readonly number[]>();
  const weights = new Map<number, number>();
  const bad = (value: Given, message: string, hint: string): void => {
    errors.push({ ...place(value), message, hint });
  };
  for (const { name, part, given: value } of patterned) {
    if (name !== "server.N" && name !== "group.N" && name !== "weight.N") continue;
    const id = readWholeNumber(part);
    if (id === undefined) {
      bad(value, `"${part}" is not a number`, `Write ${name.replace("N", "1")}=...`);
    } else if (name === "server.N") {
      const member = parseServerLine(id, value.value);
      if ("problem" in member) {
        bad(value, `"${value.value}": ${member.problem}`, `Write ${value.key}=host:2888:3888;2181, for example.`);
      } else if (member.addresses.length > 1 && !values.multiAddressEnabled) {
        bad(value, "has several addresses", "Write multiAddress.enabled=true as well, or keep one.");
      } else {
        members.push(member);
      }
    } else if (name === "group.N") {
      const ids = parseGroupLine(value.value);
      if (ids === undefined)
        bad(value, `"${value.value}" cannot be used`, "Write the ids of servers, for example 1:2:3.");
      else groups.set(id, ids);
    } else {
      const weight = readWholeNumber(value.value);
      if (weight === undefined) bad(value, `"${value.value}" cannot be used`, "Write a whole number from 0 up.");
      else weights.set(id, weight);
    }
  }
  if (errors.length > errorsBefore) return undefined;
  members.sort((left, right) => left.id - right.id);
  return { members, groups, weights, version: values.membershipVersion };
}

/**
 * What a reconfiguration has proposed last. If it is later than the membership of dynamicConfigFile, this server went down
 * before it knew the outcome, and heeds both. @see QuorumPeerConfig.parse
 */
export function readNextMembership({ next, values, errors, warnings }: Readings): VersionedMembership | undefined {
  if (next === undefined || !values.reconfigEnabled) return undefined;
  const where = { file: next.file, line: undefined, key: "version" };
  const membership = parseMembership(next.text);
  if ("problem" in membership) {
    const hint =
      "Correct it as the other servers have it; deleted, this server may decide by members that do not count any more.";
    errors.push({ ...where, message: membership.problem, hint });
    return undefined;
  }
  if (membership.version <= values.membershipVersion) return undefined;
  const version = membership.version.toString(16);
  const message =
    "a later membership than that of dynamicConfigFile; until it is known to be committed, quorums of both are needed";
  const hint = `When all servers go by it, move its lines but the last to zoo.cfg.dynamic.${version} and name that in zoo.cfg.`;
  warnings.push({ ...where, message, hint });
  return membership;
}

/**
 * A server that waits to be added, or was removed, writes down who the members are as all others do, and its own line apart. It
 * must be able to start again: it may be the only one that knows that its removal is in force, and the others wait for its word.
 */
export function readJoiner({ members }: VersionedMembership, { id, unlisted, warnings }: Readings): Member | undefined {
  if (unlisted === undefined || members.some((member) => member.id === id)) return undefined;
  const apart = parseMembership(unlisted.text);
  const own = "problem" in apart ? undefined : apart.members.find((member) => member.id === id);
  if (own === undefined) return undefined;
  const message = "this server is no member, and runs without a vote";
  const hint = "Take it in with `vivarium member add`, or stop it if it was removed for good.";
  warnings.push({ file: unlisted.file, line: undefined, key: `server.${id}`, message, hint });
  return own;
}

/**
 * A dynamic file of which nothing but this server's own line is left would have it go on alone, beside the others. The first
 * one was made of the lines in zoo.cfg.bak; and no change leaves one server alone unless standaloneEnabled=false. What it may
 * leave then is in the data (`ensemble/configured-membership.ts`).
 */
function isCutShort({ members, version }: VersionedMembership, { id, backup, values }: Readings): boolean {
  if (version === 0 || !isAlone(members, id)) return false;
  if (zxidCounter(version) > 0) return values.standaloneEnabled;
  const before = parseMembership(backup?.text ?? "");
  return !("problem" in before) && before.members.some((member) => member.id === id) && !isAlone(before.members, id);
}

/** What is wrong with such a file, and what to do. */
export const CUT_SHORT = {
  message: "the file has no voter but this server, which had others beside it: a part must be missing",
  hint: "Restore it from another server. If this one is to go on alone, write its server line into zoo.cfg in its place.",
};

/** Whether nobody else votes. */
export function isAlone(members: readonly Member[], id: number | undefined): boolean {
  const voters = members.filter(({ role }) => role === Role.participant);
  return voters.length === 1 && voters[0]?.id === id;
}

/** Whether a server with this configuration is a member of an ensemble, or runs alone. */
export function isDistributed({ members }: VersionedMembership, standaloneEnabled: boolean): boolean {
  const participants = members.filter(({ role }) => role === Role.participant);
  return participants.length > 1 || (!standaloneEnabled && participants.length > 0);
}

/** What is missing from the configuration of an ensemble, and what a server that runs alone will not heed. */
export function checkMembership(membership: VersionedMembership, readings: Readings): void {
  const { members } = membership;
  const { given, patterned, values, errors, warnings } = readings;
  const refuse = (value: Given | undefined, key: string, message: string, hint: string): void => {
    const where: Pick<ConfigProblem, "file" | "line" | "key"> =
      value === undefined ? { file: readings.file, line: undefined, key } : place(value);
    errors.push({ ...where, message, hint });
  };
  const line = patterned.find(({ name }) => name === "server.N")?.given;
  const participants = members.filter(({ role }) => role === Role.participant);
  const dynamic = given.get("dynamicConfigFile");
  if (dynamic !== undefined && members.length === 0) {
    const hint = "Restore it from the newest zoo.cfg.dynamic.* beside it, or from another server.";
    refuse(dynamic, "dynamicConfigFile", `${dynamic.value} lists no server`, hint);
  } else if (dynamic !== undefined && isCutShort(membership, readings)) {
    refuse(dynamic, "dynamicConfigFile", CUT_SHORT.message, CUT_SHORT.hint);
  } else if (isDistributed(membership, values.standaloneEnabled)) {
    if (values.reconfigEnabled && readings.file === undefined) {
      const hint = "Write the settings into a zoo.cfg, and start with that.";
      refuse(given.get("reconfigEnabled"), "reconfigEnabled", "changes are written beside a configuration file", hint);
    }
    for (const key of ["initLimit", "syncLimit"] as const) {
      const value = values[key] ?? 0;
      if (value >= 1) continue;
      const message = given.has(key) ? `${value} ticks are no time at all` : "required in an ensemble";
      refuse(given.get(key), key, message, `Write ${key}=${key === "initLimit" ? 10 : 5}.`);
    }
    if (membership.groups.size > 0) checkGroups(membership, (message, hint) => refuse(line, "group", message, hint));
  } else if (!values.standaloneEnabled) {
    const hint = "List the servers, or write standaloneEnabled=true.";
    refuse(given.get("standaloneEnabled"), "standaloneEnabled", "false, and no server is listed", hint);
  } else if (members.length > participants.length) {
    refuse(line, "server", "an observer needs an ensemble to observe", "Remove its server line.");
  } else if (participants.length === 1 && line !== undefined) {
    const message = "the only server; it runs standalone, as in Apache ZooKeeper";
    warnings.push({ ...place(line), message, hint: "" });
  }
}

/** The number of this server, which must be one of the members. */
export function checkOwnId(members: readonly Member[], readings: Readings): number | undefined {
  const { id, idFile, errors, file } = readings;
  const listed = members.map((member) => `server.${member.id}`).join(", ");
  const problem = { file: idFile ?? file, line: undefined, key: "myid" };
  if (id === undefined) {
    const message = "missing, or not a whole number: it tells which of the servers this is";
    errors.push({ ...problem, message, hint: `Write the number alone on its first line; the servers are ${listed}.` });
  } else if (!members.some((member) => member.id === id)) {
    const hint = `Correct it, or add a server.${id} line on every server. The servers are ${listed}.`;
    errors.push({ ...problem, message: `${id}, but no server.${id} is configured`, hint });
  }
  return id;
}

/** With groups, every participant votes in exactly one. */
function checkGroups({ members, groups }: VersionedMembership, refuse: (message: string, hint: string) => void): void {
  for (const { id, role } of members) {
    const inGroups = [...groups.values()].filter((ids) => ids.includes(id)).length;
    if (role === Role.participant && inGroups === 0) {
      refuse(`server ${id} is in no group`, "Add it to one group.N line.");
    } else if (inGroups > 1) {
      refuse(`server ${id} is in ${inGroups} groups`, "Leave it in one.");
    }
  }
}
