// Formats a difference for humans: the preceding steps, both results, and the command that reproduces it.

const limit = 1500;

const brief = (value) => {
  const text = JSON.stringify(value);
  return text.length > limit ? `${text.slice(0, limit)}... (${text.length} characters)` : text;
};

/** Returns the messages around the first one that differs. Other values are returned unchanged. */
function around(answer, at) {
  if (!Array.isArray(answer)) return answer;
  const index = Number(at.split(".")[0]);
  return answer.slice(Math.max(0, index - 1), index + 2);
}

/**
 * @param {{workload: {name: string, steps: object[], replayArgs: string}, names: string[], difference: any, context?: number}} options
 * @returns {string}
 */
export function describe({ workload: { name, steps, replayArgs }, names, difference, context = 4 }) {
  const { index, step, at, left, right, answers } = difference;
  const lines = [`${name}, step ${index}, ${difference.signature}`];
  for (let i = Math.max(0, index - context); i < Math.min(index, steps.length); i++) {
    lines.push(`  ${i}: ${brief(steps[i])}`);
  }
  lines.push(`> ${index}: ${brief(step)}`);
  lines.push(`  at ${at}: ${names[0]} ${brief(left ?? null)}`, `  at ${at}: ${names[1]} ${brief(right ?? null)}`);
  lines.push(`  ${names[0]}: ${brief(around(answers[0], at))}`, `  ${names[1]}: ${brief(around(answers[1], at))}`);
  const command = `node tests/interop/differential/run.mjs ${replayArgs} --against ${names.join(",")}`;
  lines.push(`  replay: ${command}`, `  shrink: ${command} --shrink`);
  return lines.join("\n");
}
