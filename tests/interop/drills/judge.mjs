// Decides whether a drill passed, from what was observed on Apache and on Vivarium.

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";

/** The only reasons for which Vivarium may refuse where Apache serves. */
export const Risk = {
  lostWrites: "lose acknowledged writes",
  mergedHistories: "merge histories",
  forkedHistory: "fork the history of an ensemble",
  missingVoter: "vote without a voter that may have the only copy of some writes",
  damagedData: "serve damaged data",
  weakSecurity: "weaken security",
  resourceLimit: "exceed a resource limit",
};

/** The risks that the control must demonstrate, by serving without some acknowledged write. */
const DATA_RISKS = [Risk.lostWrites, Risk.mergedHistories, Risk.damagedData];

/**
 * @typedef {object} Outcome
 * @property {{label: string, value: unknown}[]} observations
 * @property {{hasFailed: boolean, risk?: string, hasLostWrites?: boolean}[]} steps the steps that a server can refuse
 * @property {Record<number, object>} trees the final tree of each running server
 * @property {string[]} lostWrites the acknowledged nodes that a server lacks at the end
 */

/**
 * Throws unless Vivarium ended as Apache did. After a permitted refusal, it may instead have kept every acknowledged
 * write, because a remedy can save what Apache lost. If Apache's members ended with different trees, Vivarium's members
 * only need to agree.
 * @param {Outcome} apache
 * @param {Outcome} vivarium
 * @returns {string} a summary
 */
export function judge(apache, vivarium) {
  assert.equal(vivarium.steps.length, apache.steps.length, "a drill must take the same steps on both servers");
  const risks = [];
  for (const [index, { hasFailed, risk }] of vivarium.steps.entries()) {
    const control = apache.steps[index];
    if (!hasFailed || control.hasFailed) continue;
    const refusal = `Vivarium refused step ${index + 1}, in which Apache served`;
    assert.ok(Object.values(Risk).includes(risk), `${refusal}, and the drill names no risk that allows it`);
    assert.ok(control.hasLostWrites || !DATA_RISKS.includes(risk), `${refusal} every acknowledged write`);
    risks.push(risk);
  }
  assert.deepEqual(vivarium.observations, apache.observations);
  assert.deepEqual(Object.keys(vivarium.trees), Object.keys(apache.trees));
  assert.ok(haveSameTree(vivarium), "Vivarium's members have different trees");
  const summary = risks.length === 0 ? "" : `refused to ${risks.join(" and to ")}; after the remedy, `;
  if (risks.length > 0 && apache.lostWrites.length > 0) {
    if (vivarium.lostWrites.length === 0) return `${summary}kept ${apache.lostWrites.length} writes that Apache lost`;
    if (!haveSameTree(apache)) return `${summary}ended with one tree, where Apache's members diverged`;
  }
  assert.deepEqual(vivarium.trees, apache.trees);
  return `${summary}ended as on Apache`;
}

function haveSameTree({ trees }) {
  const [first, ...others] = Object.values(trees);
  return others.every((tree) => isDeepStrictEqual(tree, first));
}
