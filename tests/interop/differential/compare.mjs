// Compares the results of two servers, and reports the first field that differs.

import { accepted } from "./accepted.mjs";

/**
 * Returns the path and values of the first difference between two plain values.
 * @returns {{at: string, left: any, right: any} | undefined}
 */
export function firstDifference(left, right, at = "") {
  if (Object.is(left, right)) return undefined;
  const bothObjects = left !== null && right !== null && typeof left === "object" && typeof right === "object";
  if (!bothObjects || Array.isArray(left) !== Array.isArray(right)) return { at, left, right };
  for (const key of new Set([...Object.keys(left), ...Object.keys(right)])) {
    const difference = firstDifference(left[key], right[key], at === "" ? key : `${at}.${key}`);
    if (difference) return difference;
  }
  return undefined;
}

/** The name of a step in reports, such as `create`, `burst` or `connect`. */
export const stepName = ({ kind, name }) => (kind === "call" ? String(name) : name ? `${kind} ${name}` : kind);

export class Comparer {
  #rows;
  /** How often each accepted difference occurred, by name. */
  counts = new Map();

  /** @param {{rows?: import("./accepted.mjs").AcceptedDifference[]}} [options] */
  constructor({ rows = accepted } = {}) {
    this.#rows = rows;
    for (const { name } of rows) this.counts.set(name, 0);
  }

  /**
   * Compares the results of one step on the two servers.
   * @param {{kind: string, name?: string}} step the operation or final state that is compared
   * @param {any} left the result from Apache
   * @param {any} right the result from the other server
   * @returns {{at: string, left: any, right: any, signature: string} | undefined} the first difference that is not
   *   listed in accepted.mjs
   */
  compare(step, left, right) {
    for (const [at, a, b] of pairs(left, right)) {
      const difference = firstDifference(a, b);
      if (difference === undefined) continue;
      const row = this.#rows.find(({ matches }) => matches(step, a, b));
      if (row !== undefined) this.counts.set(row.name, this.counts.get(row.name) + 1);
      else {
        const fieldPath = [at, difference.at].filter((part) => part !== "").join(".");
        return { ...difference, at: fieldPath, signature: signature(step, { ...difference, at: fieldPath }, a ?? b) };
      }
    }
    return undefined;
  }
}

/**
 * Pairs up the items of two results (messages, nodes, log records or lines), so that each is accepted or rejected
 * separately.
 */
function pairs(left, right) {
  const plain = (value) => value !== null && typeof value === "object";
  if (!plain(left) || !plain(right) || Array.isArray(left) !== Array.isArray(right)) return [["", left, right]];
  const keys = new Set([...Object.keys(left), ...Object.keys(right)]);
  return [...keys].map((key) => [key, left[key], right[key]]);
}

const short = (value) => {
  const text = JSON.stringify(value) ?? "nothing";
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
};

/** Returns a key for grouping differences. Those with the same key most likely have the same cause. */
function signature(step, { at, left, right }, item) {
  const itemName = item?.kind === "reply" ? item.name : (item?.kind ?? "");
  const fieldPath = at.replaceAll(/\d+/g, "n");
  return `${stepName(step)}: ${itemName} ${fieldPath}: ${short(left)} / ${short(right)}`;
}
