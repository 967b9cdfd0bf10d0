import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { TestContext } from "node:test";
import { collectLogs, yieldToEventLoop } from "@vivarium/core/runtime";
import { TestServer, type TestServerOptions } from "@vivarium/testkit";
import { type Gateway, type GatewayOptions, openGateway } from "../index.ts";

/** A test fixture: an in-memory server behind a gateway that listens on a real port. */
export interface GatewayFixture {
  readonly server: TestServer;
  readonly gateway: Gateway;
  readonly loggedErrors: () => readonly string[];
  /** Sends a request to the gateway. `address` is the URL path with its query. */
  send(method: string, address: string, options?: Omit<RequestInit, "method">): Promise<Response>;
  /** Waits until a request that was just sent reaches the gateway, advances virtual time, and returns the response. */
  advanceDuring<T>(ms: number, response: Promise<T>): Promise<T>;
}

/**
 * Starts the fixture. The server and the gateway's sessions run in virtual time, so no ZooKeeper request times out on a
 * slow machine. The routes under /v1/ensemble send four-letter words over TCP, and need `{ time: "real" }`.
 */
export async function startGateway(
  t: TestContext,
  options: Partial<GatewayOptions> = {},
  serverOptions: TestServerOptions = {},
): Promise<GatewayFixture> {
  const server = await TestServer.start({ time: "virtual", ...serverOptions });
  const { logger, records } = collectLogs();
  const client = { ...server.clientOptions, ...options.client };
  const gateway = await openGateway({ connectString: server.connectString, port: 0, logger, ...options, client });
  t.after(async () => {
    await gateway.close();
    await server.stop();
  });
  return {
    server,
    gateway,
    loggedErrors: () => records.filter(({ level }) => level === "error").map(({ message }) => message),
    send: (method, address, init) => fetch(`http://127.0.0.1:${gateway.port}${address}`, { method, ...init }),
    async advanceDuring(ms, response) {
      await nextHttpRequest();
      // On a reused connection, the handler starts in a later turn.
      await yieldToEventLoop();
      await server.advance(ms);
      return response;
    },
  };
}

function nextHttpRequest(): Promise<void> {
  return new Promise((resolve) => {
    subscribe("http.server.request.start", function onRequest(_, channel) {
      unsubscribe(channel, onRequest);
      resolve();
    });
  });
}

/** Extracts the status, error code and content type of an error response. */
export async function errorOf(response: Response): Promise<{ status: number; code?: unknown; type: string | null }> {
  const { code } = (await response.json()) as { code?: unknown };
  return { status: response.status, code, type: response.headers.get("content-type") };
}
