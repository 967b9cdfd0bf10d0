/** Runs a program in a pseudo-terminal, using `script` from util-linux, and times its output. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { peakMegabytes } from "./server-probes.ts";
import type { Program } from "./target.ts";

const POLL_MS = 50;
const CTRL_D = "\x04";

/**
 * The environment variables for timed programs. NODE_EXTRA_CA_CERTS is unset, because it makes Node.js load all
 * certificates at startup, which would distort the timing.
 */
export const cleanEnvironment = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };

/**
 * Runs the program and sends Ctrl-D at its first prompt. In the result, `silenceMs` is the longest time without output.
 *
 * @throws Error if the program exits with a non-zero code.
 */
export async function runInTerminal(program: Program, { dropsOutput = false } = {}) {
  const line = `echo $$; exec ${program.map((arg) => `'${arg}'`).join(" ")}${dropsOutput ? " > /dev/null" : ""}`;
  const startMs = performance.now();
  const child = spawn("script", ["-qefc", line, "/dev/null"], { env: { ...cleanEnvironment, SHELL: "/bin/sh" } });
  const timings = { promptMs: Number.NaN, tookMs: 0, silenceMs: 0, peakMegabytes: 0 };
  const onOutput = (): void => {
    const atMs = performance.now() - startMs;
    timings.silenceMs = Math.max(timings.silenceMs, atMs - timings.tookMs);
    timings.tookMs = atMs;
  };
  let text = "";
  child.stdin.on("error", () => {});
  child.stdout.on("data", (chunk) => {
    text += chunk;
    onOutput();
    if (!text.includes("> ") || !Number.isNaN(timings.promptMs)) return;
    timings.promptMs = timings.tookMs;
    child.stdin.write(CTRL_D);
  });
  const sampler = setInterval(() => {
    try {
      timings.peakMegabytes = peakMegabytes(Number.parseInt(text, 10)) || timings.peakMegabytes;
    } catch {
      // The process has not started yet or has already exited.
    }
  }, POLL_MS);
  const [code] = await once(child, "close").finally(() => clearInterval(sampler));
  if (code !== 0) throw new Error(`${program.join(" ")} exited with code ${code}: ${text}`);
  onOutput();
  return timings;
}
