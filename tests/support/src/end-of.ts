/** How a server ended; undefined while it is up. */
export function endOf(server: { stopped: Promise<void> }): { error?: unknown } {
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
