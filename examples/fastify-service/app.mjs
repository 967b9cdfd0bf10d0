// A notification service. Every replica accepts notifications over HTTP and sends them from a shared work queue.
// README.md explains how to run it.
import { randomUUID } from "node:crypto";
import { json, RequestTimeoutError, schema, ZooKeeper } from "@vivarium/client";
import { Configuration, LeaderSelector, Queue, ServiceDiscovery } from "@vivarium/recipes";
import Fastify from "fastify";
import { z } from "zod";
import { Receipts } from "./receipts.mjs";

const ROOT = "/notifications";
/** Limits each wait for ZooKeeper, so that neither an HTTP request nor the shutdown hangs during an outage. */
const WAIT = { timeoutMs: 2000 };

const Settings = z.object({ signature: z.string(), receiptRetentionMs: z.number().int().positive() });
const DEFAULT_SETTINGS = { signature: "The example team", receiptRetentionMs: 3_600_000 };
const Notification = z.object({ to: z.string().min(1), text: z.string().max(10_000) });

/**
 * Creates one replica. `app.ready()` or `app.listen()` starts it, `app.announce()` then registers it for discovery, and
 * `app.close()` shuts it down gracefully.
 * @param {object} options
 * @param {string} options.servers The ZooKeeper connect string.
 * @param {{ id: string, address: string, port: number }} options.instance How other services reach this replica.
 * @param {(message: { id: string, to: string, text: string }, signal: AbortSignal) => Promise<void>} options.send Sends
 *   one message. A failover can repeat a call, so the receiver should deduplicate by `id`.
 * @param {AbortSignal} [options.startSignal] Cancels the start-up, for which `app.close()` would otherwise wait.
 * @param {import("@vivarium/client").ClientOptions} [options.clientOptions]
 * @param {import("fastify").FastifyServerOptions["logger"]} [options.logger]
 */
export function createApp({ servers, instance, send, startSignal, clientOptions, logger = true }) {
  const app = Fastify({ logger, pluginTimeout: 0 });
  // The client and the recipes log session events and background errors through Fastify's logger.
  const zk = new ZooKeeper(servers, { logger: app.log, ...clientOptions });
  const settings = new Configuration(zk, `${ROOT}/settings`, { codec: schema(Settings), initial: DEFAULT_SETTINGS });
  const discovery = new ServiceDiscovery(zk, "/services");
  const replicas = discovery.service("notifications");
  /** @type {Queue<{ id: string, to: string, text: string }>} */
  const queue = new Queue(zk, `${ROOT}/queue`, { codec: json(), maxAttempts: 3 });
  const election = new LeaderSelector(zk, `${ROOT}/leader`, { holder: instance.id });
  const receipts = new Receipts(zk, `${ROOT}/receipts`);
  const startup = { signal: startSignal, timeoutMs: 30_000 };
  const shutdown = new AbortController();
  let registration;
  let backgroundTasks = [];
  let hasFailed = false;
  let isLeader = false;

  /** If `send` throws, the queue retries with backoff, and moves the job to the dead letters after three attempts. */
  async function sendNotification({ id, to, text }, item, stop) {
    await send({ id, to, text: `${text}\n\n${settings.value.signature}` }, stop);
    // One transaction acknowledges the job and writes the receipt, so there is exactly one receipt.
    await item.done((tx) => receipts.add(tx, id, instance.id));
  }

  async function lead(leadership, stop) {
    isLeader = true;
    app.log.info("this replica is the leader");
    try {
      await receipts.deleteExpiredUntil(stop, leadership, () => settings.value.receiptRetentionMs);
    } finally {
      isLeader = false;
      app.log.info("this replica is no longer the leader");
    }
  }

  /** `run` survives outages and the errors of its task. A permanent error, such as a denied ACL, fails the health check. */
  function onTaskFailure(error) {
    hasFailed = true;
    app.log.error({ err: error }, "a background task failed");
  }

  app.addHook("onReady", async () => {
    await Promise.all([settings.start(startup), replicas.start(startup), receipts.create(startup)]);
    const { signal } = shutdown;
    const tasks = [
      queue.run(sendNotification, { signal, concurrency: 4, drainTimeoutMs: 10_000 }),
      election.run(lead, { signal }),
    ];
    backgroundTasks = tasks.map((task) => task.catch(onTaskFailure));
  });

  // This is a separate step, so that other services find the replica only when it accepts connections.
  app.decorate("announce", async () => {
    registration = await discovery.register({ name: "notifications", ...instance }, startup);
    app.log.info("registered for service discovery");
  });

  // Shutdown, step 1: unregister, so that other services stop sending requests. Fastify then finishes the open ones.
  app.addHook("preClose", async () => {
    await registration?.close(WAIT).catch((error) => app.log.warn({ err: error }, "could not unregister"));
  });

  // Shutdown, step 2: hand over leadership, let the running jobs finish, and close the session.
  app.addHook("onClose", async () => {
    shutdown.abort();
    await Promise.all(backgroundTasks);
    await Promise.allSettled([settings.close(WAIT), replicas.close(WAIT)]);
    await zk.close(WAIT).catch((error) => app.log.warn({ err: error }, "could not close the session"));
  });

  app.setErrorHandler((error, _request, reply) => {
    if (error instanceof z.ZodError) return reply.code(400).send({ error: z.prettifyError(error) });
    if (!(error instanceof RequestTimeoutError)) throw error;
    return reply.code(503).send({ error: "ZooKeeper is unavailable", mayHaveHappened: error.mayHaveHappened });
  });

  app.post("/notifications", async (request, reply) => {
    const id = randomUUID();
    await queue.put({ id, ...Notification.parse(request.body) }, WAIT);
    return reply.code(202).send({ id });
  });

  app.get("/notifications/:id", async (request, reply) => {
    const { id } = /** @type {{ id: string }} */ (request.params);
    const receipt = await receipts.get(z.uuid().parse(id), WAIT);
    return receipt ?? reply.code(404).send({ error: "not sent yet, or the receipt has expired" });
  });

  app.get("/dead-letters", () => queue.deadLetters(WAIT));

  app.put("/settings", async (request, reply) => {
    await settings.set(Settings.parse(request.body), WAIT);
    return reply.code(204).send();
  });

  // This route reads only caches, so it also works during an outage.
  app.get("/status", (_request, reply) =>
    reply.code(hasFailed ? 500 : 200).send({
      session: zk.state,
      isLeader,
      replicas: replicas.instances.map(({ id }) => id).sort(),
      settings: settings.value,
    }),
  );

  return /** @type {typeof app & { announce(): Promise<void> }} */ (app);
}
