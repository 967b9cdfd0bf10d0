// Graceful shutdown on every platform. Windows cannot deliver SIGTERM: sending it ends the process at once. There, each
// `vivarium` process listens on a named pipe instead. By default, only its user and administrators can write to a pipe.
import net from "node:net";

const pipeOf = (pid: number) => `\\\\.\\pipe\\vivarium-stop-${pid}`;

/** On Windows, makes this process treat a {@link requestStop} and Ctrl-Break as SIGTERM. Does nothing elsewhere. */
export function acceptStopRequests(platform = process.platform): void {
  if (platform !== "win32") return;
  const stop = (): void => {
    if (!process.emit("SIGTERM", "SIGTERM")) process.kill(process.pid, "SIGTERM");
  };
  process.on("SIGBREAK", stop);
  // Any user can connect for reading, so only data counts as a request.
  const server = net.createServer((socket) => socket.on("error", () => {}).once("data", stop));
  // Without the pipe, requestStop falls back to the signal.
  server.on("error", () => {});
  server.listen(pipeOf(process.pid)).unref();
}

/**
 * Asks a `vivarium` process to shut down gracefully. On Windows, a process that does not accept the request is killed.
 *
 * @throws the error of `process.kill`, for example if the process belongs to another user
 */
export async function requestStop(
  target: number | { readonly pid?: number | undefined; kill(signal: "SIGTERM"): unknown },
  platform = process.platform,
): Promise<void> {
  const pid = typeof target === "number" ? target : target.pid;
  if (platform === "win32" && pid !== undefined && (await writeToPipe(pid))) return;
  if (typeof target === "number") process.kill(target, "SIGTERM");
  else target.kill("SIGTERM");
}

function writeToPipe(pid: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = net.connect(pipeOf(pid)).on("error", () => resolve(false));
    socket.write("stop\n", (error) => {
      socket.destroy();
      resolve(!error);
    });
  });
}
