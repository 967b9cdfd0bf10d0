import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError } from "./config-error.ts";
import { parseConfig } from "./parse-config.ts";

const validConfig = "dataDir=/zk\nclientPort=1\ntoken.jwks=/k\ntoken.issuer=https://id\ntoken.audience=zk\n";

test("three settings enable tokens, and enforce.auth can require them", () => {
  const { config, warnings } = parseConfig({
    text: `${validConfig}enforce.auth.enabled=true\nenforce.auth.schemes=token`,
  });
  assert.deepEqual(warnings, []);
  const { keys, algorithms, claims, clockToleranceSec } = config.tokens;
  assert.deepEqual([keys, algorithms, claims, clockToleranceSec], ["/k", ["RS256", "ES256", "EdDSA"], ["sub"], 30]);
});

const invalidConfigs: readonly (readonly [text: string, problem: RegExp])[] = [
  [validConfig.replace(/token.jwks.*\n/, ""), /token\.issuer: has no effect without token\.jwks/],
  [validConfig.replace(/token.issuer.*\n/, ""), /token\.issuer: not set, and token\.jwks needs it/],
  [validConfig.replace(/token.audience.*\n/, ""), /token\.audience: not set, and token\.jwks needs it/],
  [`${validConfig}token.algorithms=RS256,HS256`, /token\.algorithms: "HS256" is not an allowed/],
  [`${validConfig}token.algorithms=none`, /token\.algorithms: "none" is not an allowed/],
  [`${validConfig}token.claims=`, /token\.claims: names no claim/],
];

for (const [text, problem] of invalidConfigs) {
  test(`refused: ${problem.source.replaceAll("\\", "")}`, () => {
    assert.throws(
      () => parseConfig({ text }),
      (error) => error instanceof ConfigError && problem.test(error.message),
    );
  });
}
