// Runs one replica: `node examples/fastify-service/main.mjs [port] [connect string]`.
import { createApp } from "./app.mjs";

const address = "127.0.0.1";
const port = Number(process.argv[2] ?? 3000);
const cancelStart = new AbortController();
const app = createApp({
  servers: process.argv[3] ?? "127.0.0.1:2181",
  instance: { id: `${address}:${port}`, address, port },
  // A real service would call its mail provider here.
  send: async (notification) => app.log.info({ notification }, "sent a notification"),
  startSignal: cancelStart.signal,
});

function onSignal(signal) {
  app.log.info({ signal }, "shutting down");
  cancelStart.abort();
  void app.close();
}
process.once("SIGINT", onSignal).once("SIGTERM", onSignal);

try {
  await app.listen({ host: address, port });
  await app.announce();
} catch (error) {
  if (!cancelStart.signal.aborted) {
    app.log.error({ err: error }, "could not start");
    process.exitCode = 1;
    await app.close();
  }
}
