// Derives a round's members, settings and faults from its seed. The combinations are enumerated, not drawn, so that any
// `FULL_COVERAGE_ROUNDS` consecutive seeds contain each of them.

import { SeededRandom } from "@vivarium/core/runtime";
import { RandomChoices } from "@vivarium/test-support/random-choices";

const [A, V] = /** @type {const} */ (["apache", "vivarium"]);

/**
 * The voters by server ID, so the last one leads. Every ensemble also has an observer of each kind. Two followers of
 * one kind fix the kind of the observer masters.
 */
const layouts = [
  [A, V, V],
  [V, V, A],
  [A, A, V],
  [A, V, A],
  [V, V, V],
  [A, A, A],
].flatMap((voters) => [false, true].map((hasObserverMasters) => ({ voters, hasObserverMasters })));

/** @type {Plan["security"][]} */
const securities = [[], ["TLS"], ["SASL"], ["TLS", "SASL"]];

/** The names are those in `faults.mjs`. */
const leaderFaults = [
  { name: "loseWrites", hasLaterWrite: true },
  { name: "restartLeader", signal: "SIGKILL" },
  { name: "loseWrites", isFirstOfEpoch: true },
  { name: "loseWrites", isElectedAgain: true, hasLaterWrite: true },
  { name: "exhaustMemory" },
  { name: "loseWrites" },
  { name: "restartLeader", signal: "SIGTERM" },
  { name: "loseWrites", isFirstOfEpoch: true, hasLaterWrite: true },
];

const learnerFaults = [
  { name: "restartLearner", signal: "SIGKILL" },
  { name: "restartLearner", signal: "SIGTERM" },
  { name: "restartLearner", signal: "SIGKILL", missedWrites: 600 },
  { name: "restartLearner", signal: "SIGKILL", isWiped: true },
];

/** The number of combinations of a layout, a kind of security, and local sessions on or off. */
export const FULL_COVERAGE_ROUNDS = layouts.length * securities.length * 2;

/** The rounds that run without `--long`. Their choices are fixed, so they do not depend on the random sequence. */
const sample = new Map([
  [
    3,
    {
      localSessions: "upgrading",
      snapCount: 500,
      firstFault: { name: "restartLearner", signal: "SIGKILL", missedWrites: 600, sid: 2 },
    },
  ],
  [13, { localSessions: "upgrading", snapCount: 100_000, firstFault: { name: "floodLeader" } }],
  [15, { localSessions: "off", snapCount: 2000, firstFault: { name: "restartLearner", signal: "SIGKILL", sid: 5 } }],
]);

export const SAMPLE_SEEDS = [...sample.keys()];

/**
 * @typedef {object} Plan
 * @property {number} seed
 * @property {("apache" | "vivarium")[]} voters
 * @property {("apache" | "vivarium")[]} observers
 * @property {boolean} hasObserverMasters
 * @property {("TLS" | "SASL")[]} security between the members
 * @property {"off" | "on" | "upgrading"} localSessions
 * @property {number} snapCount
 * @property {{name: string}[]} faults
 * @property {boolean} [isControl]
 */

/** Draws the choices that are not enumerated. */
function drawChoices(seed, voters) {
  const random = new RandomChoices(new SeededRandom(seed));
  const isFlooded = voters[0] === A && voters[2] === V && random.chance(0.5);
  return {
    localSessions: random.pick(["upgrading", "upgrading", "on"]),
    snapCount: random.pick([500, 2000, 100_000]),
    firstFault: isFlooded ? { name: "floodLeader" } : { ...random.pick(learnerFaults), sid: random.pick([1, 2, 4, 5]) },
  };
}

/** @returns {Plan} */
export function planRound(seed) {
  const layout = seed % layouts.length;
  // A layout comes up eight times in a full cycle. Adding its number makes consecutive seeds differ in every respect.
  const pass = Math.floor(seed / layouts.length);
  const hasLocalSessions = Math.floor((pass + 5 * layout) / securities.length) % 2 === 1;
  const { localSessions, snapCount, firstFault } = sample.get(seed) ?? drawChoices(seed, layouts[layout].voters);
  return {
    seed,
    ...layouts[layout],
    observers: [A, V],
    security: securities[(pass + layout) % securities.length],
    localSessions: hasLocalSessions ? /** @type {Plan["localSessions"]} */ (localSessions) : "off",
    snapCount,
    faults: [firstFault, leaderFaults[(pass + Math.floor(layout / 2) + 3 * layout) % leaderFaults.length]],
  };
}

/** Returns the same plan with Apache servers only. */
export function controlOf(plan) {
  return { ...plan, isControl: true, voters: plan.voters.map(() => A), observers: plan.observers.map(() => A) };
}

/** Describes a plan in one line. */
export function describePlan({ voters, hasObserverMasters, security, localSessions, faults }) {
  const describeFault = ({ name, ...options }) =>
    `${name}(${Object.entries(options).map(([key, value]) => (value === true ? key : `${key}=${value}`))})`;
  return [
    `${voters[2]} leads ${voters[0]} and ${voters[1]}`,
    ...(hasObserverMasters ? ["observer masters"] : []),
    ...security,
    `local sessions ${localSessions}`,
    ...faults.map(describeFault),
  ].join(", ");
}
