/**
 * Tracks how a server stops. `error` is undefined while it runs, "none" after a clean stop, and otherwise the failure.
 */
export function trackStop(server: { stopped: Promise<void> }): { error?: unknown } {
  const status: { error?: unknown } = {};
  server.stopped.then(
    () => {
      status.error = "none";
    },
    (error: unknown) => {
      status.error = error;
    },
  );
  return status;
}
