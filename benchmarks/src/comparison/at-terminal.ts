/** Runs a program at a pseudo-terminal, which util-linux's `script` makes, and tells what a person there would have seen. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Program } from "./contender.ts";
import { peakMegabytes } from "./server-view.ts";

const LOOK_MS = 50;
const CTRL_D = "\x04";

/** Where that variable is set, Node.js reads all its certificates before any program begins: that is not what is measured. */
export const usualEnvironment = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };

/** A prompt is answered with Ctrl-D. `silenceMs` is the longest time in which nothing was shown. @throws Error if it fails */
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
      // It has not begun, or is over.
    }
  }, LOOK_MS);
  const [code] = await once(child, "close").finally(() => clearInterval(looking));
  if (code !== 0) throw new Error(`${program.join(" ")} ended with ${code}: ${text}`);
  shown();
  return seen;
}
