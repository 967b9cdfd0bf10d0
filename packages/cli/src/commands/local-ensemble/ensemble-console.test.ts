import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "@vivarium/server/internal/startup";
import { readSettings } from "../server/server-command.ts";
import { allowsAnonymousTransfer } from "./ensemble-console.ts";
import { EnsembleSettings } from "./ensemble-settings.ts";

for (const [settings, expected] of [
  [[], true],
  [["gateway.console=read"], false],
  [["gateway.address=0.0.0.0"], false],
  [["gateway.trustedProxies=127.0.0.1"], false],
] as const) {
  test(`anonymous leadership transfer is ${expected ? "allowed" : "refused"} with ${settings[0] ?? "the defaults"}`, async () => {
    const overrides = readSettings(["dataDir=/no/such/data", ...new EnsembleSettings(2181, settings).ofGateway]);
    const { config } = await loadConfig({ file: undefined, overrides });
    assert.equal(allowsAnonymousTransfer(config), expected);
  });
}
