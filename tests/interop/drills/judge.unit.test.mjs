import assert from "node:assert/strict";
import { test } from "node:test";
import { judge, Risk } from "./judge.mjs";

const served = { observations: [], steps: [{ hasFailed: false }], trees: { 1: { "/n0": "a" } }, lostWrites: [] };
const empty = { trees: { 1: {} }, lostWrites: ["/n0"] };
const lost = { ...served, ...empty, steps: [{ hasFailed: false, hasLostWrites: true }] };
const refused = (risk) => ({ ...served, steps: [{ hasFailed: true, risk }] });
const diverged = { trees: { 1: {}, 2: served.trees[1] }, lostWrites: ["/n0"] };
const agreed = { trees: { 1: {}, 2: {} }, lostWrites: ["/n0"] };

const passing = {
  "the outcomes are equal": [served, served],
  "both servers refuse": [refused(), refused()],
  "only Apache refuses": [refused(), served],
  "the remedy gives up the writes that Apache lost": [lost, { ...refused(Risk.lostWrites), ...empty }],
  "the remedy saves the writes that Apache lost": [lost, refused(Risk.lostWrites)],
  "the remedy chooses one history where Apache diverged": [
    { ...lost, ...diverged },
    { ...refused(Risk.mergedHistories), ...agreed },
  ],
  "Vivarium refuses for security": [served, refused(Risk.weakSecurity)],
};

const failing = {
  "the trees differ": [served, { ...served, ...empty }],
  "the trees differ without a refusal, even if Vivarium has more": [lost, served],
  "Vivarium's members diverge, even if Apache's do": [
    { ...lost, ...diverged },
    { ...served, ...diverged },
  ],
  "an observation differs": [served, { ...served, observations: [{ label: "ruok", value: "" }] }],
  "another server is running": [served, { ...served, trees: { 2: served.trees[1] } }],
  "a refusal names no risk": [lost, refused()],
  "Vivarium refuses to lose writes that Apache did not lose": [served, refused(Risk.lostWrites)],
  "the remedy loses other writes than Apache": [
    lost,
    { ...refused(Risk.lostWrites), trees: { 1: { "/n0": "b" } }, lostWrites: ["/n0"] },
  ],
};

for (const [name, [apache, vivarium]] of Object.entries(passing)) {
  test(`a drill passes if ${name}`, () => assert.doesNotThrow(() => judge(apache, vivarium)));
}
for (const [name, [apache, vivarium]] of Object.entries(failing)) {
  test(`a drill fails if ${name}`, () => assert.throws(() => judge(apache, vivarium), assert.AssertionError));
}
