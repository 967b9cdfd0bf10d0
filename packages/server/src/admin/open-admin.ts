import type { HttpBindings } from "@hono/node-server";
import { type HttpListener, type Logger, LogThrottle, NodeClock } from "@vivarium/core/runtime";
import { Hono } from "hono";
import { ConfigError } from "../config/index.ts";
import type { RunningServer } from "../service/index.ts";
import type { Https } from "../tls/index.ts";
import type { Traffic } from "../traffic/index.ts";
import { chargeResponses } from "./charge-responses.ts";
import { changesState, commandPages } from "./command-pages.ts";
import { CommandRunner } from "./command-runner.ts";
import { DiskCheck } from "./disk-check.ts";
import { type HttpPortOptions, openHttpPort } from "./http-port.ts";
import { jsonPage } from "./json-page.ts";
import type { MetricsPage } from "./metrics-page.ts";
import { paced } from "./pace.ts";
import { type Findings, Probes } from "./probes.ts";

type Pages = Hono<{ Bindings: HttpBindings }>;

export interface Admin {
  /** Undefined if the port is disabled or could not be opened. */
  readonly adminPort: number | undefined;
  readonly metricsPort: number | undefined;
  /** Runs commands for the gateway in this process. Undefined without an admin port. */
  readonly commands: CommandRunner | undefined;
  close(): Promise<void>;
}

/**
 * Opens the admin port and the Prometheus port and starts the OpenTelemetry export, as configured. A port that cannot
 * be opened is logged and does not stop the server.
 * @param server may still be starting, which the endpoints then report
 * @param traffic the request sampler; without it, the `top` command and tracing are unavailable
 */
export async function openAdmin(server: RunningServer, logger: Logger, traffic?: Traffic): Promise<Admin> {
  const { config } = server.facts();
  const page = pageOnDemand(server);
  // A scrape is certain, so load the library now instead of stalling clients later.
  if (config.metricsProvider === "prometheus") await page();
  const commands = new CommandRunner(server, traffic);
  const admin =
    config.adminEnabled &&
    (await opened("admin server", "admin.serverPort", logger, {
      host: config.adminHost,
      port: config.adminPort,
      config,
      healthCheckPaths: ["/livez", "/readyz"],
      changesState: ({ url = "" }) => changesState(url, config.adminCommandUrl),
      pages: withMetrics(adminPages(server, commands), page),
      https: () => httpsOf(server, logger),
    }));
  const metrics =
    config.metricsProvider === "prometheus" &&
    (await opened("metrics for Prometheus", "metricsProvider.httpPort", logger, {
      host: config.metricsHost,
      port: config.metricsPort,
      config,
      pages: withMetrics(
        new Hono<{ Bindings: HttpBindings }>().use(chargeResponses(server.facts().budget), paced()),
        page,
      ),
    }));
  const { otlpEndpoint: endpoint, otlpIntervalMs: intervalMs } = config;
  const otlp =
    endpoint === undefined
      ? undefined
      : (await import("./otlp.ts")).exportByOtlp({ endpoint, intervalMs, logger, facts: () => server.facts() });
  const spans =
    endpoint === undefined || !config.otlpTraces || traffic === undefined
      ? undefined
      : (await import("./otlp-spans.ts")).exportSpans(traffic, { endpoint, logger, facts: () => server.facts() });
  const ports = [admin, metrics].map((port) => port || undefined);
  return {
    adminPort: ports[0]?.port,
    metricsPort: ports[1]?.port,
    commands: admin ? commands : undefined,
    async close() {
      await Promise.all([otlp, spans, ...ports].map((one) => one?.close()));
    },
  };
}

async function opened(
  what: string,
  setting: string,
  logger: Logger,
  options: Omit<HttpPortOptions, "logger" | "https"> & { readonly https?: () => Promise<Https | undefined> },
): Promise<HttpListener | undefined> {
  const { host, pages } = options;
  const log = new LogThrottle({ logger, now: () => performance.now() });
  pages.onError((error, c) => {
    log.error(`${what}: internal error; please report it`, { path: c.req.path, error });
    return c.text("internal error; see the server's log for details", 500);
  });
  try {
    const port = await openHttpPort({ ...options, https: await options.https?.(), logger });
    logger.info(`${what}: listening`, { host, port: port.port });
    return port;
  } catch (error) {
    const { port } = options;
    const why = error instanceof ConfigError ? "cannot initialize TLS" : `cannot listen; choose another ${setting}`;
    logger.error(`${what} disabled: ${why}. Clients are still served`, {
      host,
      port,
      problem: (error as Error).message,
    });
    return undefined;
  }
}

/** Sets up HTTPS if it is configured. The tls module is loaded only in that case. */
async function httpsOf(server: RunningServer, logger: Logger): Promise<Https | undefined> {
  const { config, stats } = server.facts();
  if (!config.adminForceHttps && !config.adminPortUnification) return undefined;
  const { Https } = await import("../tls/index.ts");
  return Https.open({
    config,
    logger,
    clock: new NodeClock(),
    allowsPlain: !config.adminForceHttps,
    certificateNeededBy: config.adminNeedClientAuth ? "admin.needClientAuth" : null,
    onPlain: () => stats.plainToAdmin++,
  });
}

function adminPages(server: RunningServer, commands: CommandRunner): Pages {
  const { config } = server.facts();
  const probes = new Probes(server, new DiskCheck(config.dataLogDir));
  const pages: Pages = new Hono();
  pages.get("/livez", () => findingsPage(probes.live()));
  pages.get("/readyz", async () => findingsPage(await probes.ready()));
  // The health checks are registered first, so they bypass the memory budget and the throttle.
  pages.use(chargeResponses(server.facts().budget), paced());
  return pages.route("/", commandPages(commands, config));
}

function findingsPage(findings: Findings): Response {
  const isWell = Object.values(findings).every((problem) => problem === null);
  return jsonPage({ ok: isWell, ...findings }, { status: isWell ? 200 : 503 });
}

function withMetrics(pages: Pages, page: () => Promise<MetricsPage>): Pages {
  return pages.get("/metrics", async (c) => {
    const { contentType, text } = await page();
    return c.body(await text(), 200, { "content-type": contentType });
  });
}

/** Returns a function that loads the Prometheus exporter on first use. */
function pageOnDemand(server: RunningServer): () => Promise<MetricsPage> {
  let page: Promise<MetricsPage> | undefined;
  return () => {
    page ??= import("./metrics-page.ts").then(({ metricsPage }) =>
      metricsPage({ facts: () => server.facts(), ofProcess: server.facts().config.metricsOfProcess }),
    );
    return page;
  };
}
