// Minimizes a failing list of steps by removing steps for as long as the difference still occurs.

import { compareServers, startPair } from "./comparison.mjs";

/**
 * @param {{steps: object[], names: string[], settings?: object, difference: {index: number, signature: string},
 *   maxRuns?: number,
 *   log?: (line: string) => void}} options `maxRuns` limits how often the servers are started
 * @returns {Promise<{steps: object[], difference: any}>}
 */
export async function shrink({ steps, names, settings, difference, maxRuns = 60, log = () => {} }) {
  let best = { steps: steps.slice(0, difference.index + 1), difference };
  let next = startPair(names, settings);
  let remainingRuns = maxRuns;
  const fails = async (candidate) => {
    const pair = await next;
    remainingRuns--;
    next = remainingRuns > 0 ? startPair(names, settings) : undefined;
    try {
      const result = await compareServers({ steps: candidate, pair });
      return result.difference && similar(result.difference, difference) ? result.difference : undefined;
    } finally {
      await pair.remove();
    }
  };
  for (
    let size = Math.ceil(best.steps.length / 2);
    size >= 1 && remainingRuns > 0;
    size = size === 1 ? 0 : Math.ceil(size / 2)
  ) {
    for (let end = best.steps.length - 1; end > 0 && remainingRuns > 0; end -= size) {
      const candidate = best.steps.toSpliced(Math.max(0, end - size), Math.min(size, end));
      const candidateDifference = await fails(candidate);
      if (candidateDifference === undefined) continue;
      best = { steps: candidate.slice(0, candidateDifference.index + 1), difference: candidateDifference };
      end = Math.min(end, best.steps.length);
      log(`${best.steps.length} steps still differ`);
    }
  }
  await (await next)?.remove();
  return best;
}

/** Whether two differences are of the same kind. Numbers are ignored, because they shift when steps are removed. */
const similar = (a, b) =>
  a.step.kind === b.step.kind && a.step.name === b.step.name && withoutNumbers(a.at) === withoutNumbers(b.at);
const withoutNumbers = (text) => text.replaceAll(/\d+/g, "n");
