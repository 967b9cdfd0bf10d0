import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";

export type FlockResult =
  | { readonly kind: "locked"; release(): Promise<void> }
  | { readonly kind: "in use" }
  | { readonly kind: "unavailable"; readonly reason: string };

/** The descriptor under which the helper program sees the directory. */
const CHILD_FD = 3;

/**
 * Takes an exclusive flock(2) on a directory without waiting. The kernel enforces it across all namespaces, and releases
 * it when this process ends. It leaves nothing in the directory.
 *
 * Node.js has no binding for flock(2), so the `flock` program of util-linux or BusyBox makes the call on a descriptor that
 * it inherits. The lock belongs to the open file description, and so stays with this process after the program has exited.
 *
 * @throws the error of the operating system if the directory cannot be opened
 */
export async function flockDirectory(directory: string, program = "flock"): Promise<FlockResult> {
  // Use a raw descriptor. A FileHandle would be closed, and the lock lost, if it were garbage collected.
  const fd = await promisify(fs.open)(directory, "r");
  let closing: Promise<void> | undefined;
  const release = (): Promise<void> => {
    closing ??= promisify(fs.close)(fd);
    return closing;
  };
  const { code, message } = await run(program, fd).catch((error: Error) => ({ code: null, message: error.message }));
  if (code === 0) return { kind: "locked", release };
  await release();
  // BusyBox exits with 1 for every failure, but prints nothing for a conflict.
  if (code === 1 && message === "") return { kind: "in use" };
  return { kind: "unavailable", reason: message || `${program} exited with ${code}` };
}

async function run(program: string, fd: number): Promise<{ code: number | null; message: string }> {
  const child = spawn(program, ["-n", String(CHILD_FD)], {
    stdio: ["ignore", "ignore", "pipe", fd],
    env: { PATH: ["/usr/bin", "/bin", process.env["PATH"]].filter(Boolean).join(":") },
  });
  const [[code], message] = await Promise.all([once(child, "exit"), child.stderr === null ? "" : text(child.stderr)]);
  return { code, message: message.trim() };
}
