import { until } from "@vivarium/test-support/processes";

type Problems = readonly string[] | boolean;

/** Polls until `check` returns true or no problems. At the deadline, it throws an error with the last problems. */
export async function waitFor(
  what: string,
  check: () => Problems | Promise<Problems>,
  { timeoutMs = 240_000, intervalMs = 250 } = {},
): Promise<void> {
  let problems: readonly string[] = [];
  const hasNoProblems = async () => {
    problems = [];
    const result = await check();
    if (typeof result === "boolean") return result;
    problems = result;
    return result.length === 0;
  };
  try {
    await until(what, hasNoProblems, { timeoutMs, everyMs: intervalMs, retriesErrors: false });
  } catch (error) {
    throw problems.length === 0 ? error : new Error([(error as Error).message, ...problems].join("\n"));
  }
}
