import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig } from "@vivarium/server/internal/config";
import { readSettings } from "../server/server-command.ts";
import { EnsembleSettings } from "./ensemble-settings.ts";

const configOf = (settings: readonly string[]) => parseConfig({ overrides: readSettings(settings) }).config;

test("each server has its own admin port, and all HTTP ports are on the loopback interface", () => {
  const cases: [clientPort: number, overrides: string[], gatewayPort: number, thirdAdminPort: number][] = [
    [2181, [], 9998, 8082],
    [3000, [], 0, 0],
    [3000, ["admin.serverPort=7000", "gateway.port=7100"], 7100, 7002],
  ];
  for (const [clientPort, overrides, gatewayPort, adminPort] of cases) {
    const settings = new EnsembleSettings(clientPort, overrides);
    const [gateway, server] = [configOf(settings.ofGateway), configOf(settings.ofServer(3))];
    assert.deepEqual([gateway.gatewayHost, gateway.gatewayPort], ["127.0.0.1", gatewayPort]);
    assert.deepEqual([server.adminHost, server.adminPort, server.gatewayPort], ["127.0.0.1", adminPort, undefined]);
  }
});
