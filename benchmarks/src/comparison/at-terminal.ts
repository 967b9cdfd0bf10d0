/** Runs a program in a pseudo-terminal, using `script` from util-linux, and times its output. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Program } from "./contender.ts";
import { peakMegabytes } from "./server-view.ts";

const LOOK_MS = 50;
const CTRL_D = "\x04";

/** Unsets NODE_EXTRA_CA_CERTS, which makes Node.js load all certificates at startup and would distort the timing. */
export const usualEnvironment = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };

/**
 * Runs the program and sends Ctrl-D at its first prompt. In the result, `silenceMs` is the longest time without output.
 *
 * @throws Error if the program exits with a non-zero code.
 */
export async function atTerminal(program: Program, { dropsOutput = false } = {}) {
  const line = `echo $$; exec ${program.map((word) => `'${word}'`).join(" ")}${dropsOutput ? " > /dev/null" : ""}`;
  const startMs = performance.now();
  const child = spawn("script", ["-qefc", line, "/dev/null"], { env: { ...usualEnvironment, SHELL: "/bin/sh" } });
  const seen = { promptMs: Number.NaN, tookMs: 0, silenceMs: 0, peakMegabytes: 0 };
  const shown = (): void => {
    const atMs = performance.now() - startMs;
    seen.silenceMs = Math.max(seen.silenceMs, atMs - seen.tookMs);
    seen.tookMs = atMs;
  };
  let text = "";
  child.stdin.on("error", () => {});
  child.stdout.on("data", (chunk) => {
    text += chunk;
    shown();
    if (!text.includes("> ") || !Number.isNaN(seen.promptMs)) return;
    seen.promptMs = seen.tookMs;
    child.stdin.write(CTRL_D);
  });
  const looking = setInterval(() => {
    try {
      seen.peakMegabytes = peakMegabytes(Number.parseInt(text, 10)) || seen.peakMegabytes;
    } catch {
      // The process has not started yet or has already exited.
    }
  }, LOOK_MS);
  const [code] = await once(child, "close").finally(() => clearInterval(looking));
  if (code !== 0) throw new Error(`${program.join(" ")} exited with code ${code}: ${text}`);
  shown();
  return seen;
}
