/**
 * Tracks how a server stops. `error` is undefined while it runs, "none" after a clean stop, and otherwise the failure.
 */
export function trackStop(server: { stopped: Promise<void> }): { error?: unknown } {
  const end: { error?: unknown } = {};
  server.stopped.then(
    () => {
      end.error = "none";
    },
    (error: unknown) => {
      end.error = error;
    },
  );
  return end;
}
