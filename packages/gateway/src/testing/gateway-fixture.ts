import type { TestContext } from "node:test";
import { collectLogs } from "@vivarium/core/runtime";
import { TestServer, type TestServerOptions } from "@vivarium/testkit";
import { type Gateway, type GatewayOptions, openGateway } from "../index.ts";

/** A test fixture: an in-memory server behind a gateway that listens on a real port. */
export interface GatewayFixture {
  readonly server: TestServer;
  readonly gateway: Gateway;
  readonly loggedErrors: () => readonly string[];
  /** Sends a request to the gateway. `address` is the URL path with its query. */
  send(method: string, address: string, options?: Omit<RequestInit, "method">): Promise<Response>;
}

export async function startGateway(
  t: TestContext,
  options: Partial<GatewayOptions> = {},
  serverOptions: TestServerOptions = {},
): Promise<GatewayFixture> {
  const server = await TestServer.start(serverOptions);
  const { logger, records } = collectLogs();
  const gateway = await openGateway({ connectString: server.connectString, port: 0, logger, ...options });
  t.after(async () => {
    await gateway.close();
    await server.stop();
  });
  return {
    server,
    gateway,
    loggedErrors: () => records.filter(({ level }) => level === "error").map(({ message }) => message),
    send: (method, address, init) => fetch(`http://127.0.0.1:${gateway.port}${address}`, { method, ...init }),
  };
}

/** Extracts the status, error code and content type of an error response. */
export async function errorOf(response: Response): Promise<{ status: number; code?: unknown; type: string | null }> {
  const { code } = (await response.json()) as { code?: unknown };
  return { status: response.status, code, type: response.headers.get("content-type") };
}
