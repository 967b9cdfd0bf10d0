import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError } from "./config-error.ts";
import { parseConfig } from "./parse-config.ts";

const good = "dataDir=/zk\nclientPort=1\ntoken.jwks=/k\ntoken.issuer=https://id\ntoken.audience=zk\n";

test("three settings enable tokens, and enforce.auth can require them", () => {
  const { config, warnings } = parseConfig({ text: `${good}enforce.auth.enabled=true\nenforce.auth.schemes=token` });
  assert.deepEqual(warnings, []);
  const { keys, algorithms, claims, clockToleranceSec } = config.tokens;
  assert.deepEqual([keys, algorithms, claims, clockToleranceSec], ["/k", ["RS256", "ES256", "EdDSA"], ["sub"], 30]);
});

const wrong: readonly (readonly [text: string, problem: RegExp])[] = [
  [good.replace(/token.jwks.*\n/, ""), /token\.issuer: has no effect without token\.jwks/],
  [good.replace(/token.issuer.*\n/, ""), /token\.issuer: not set, and token\.jwks needs it/],
  [good.replace(/token.audience.*\n/, ""), /token\.audience: not set, and token\.jwks needs it/],
  [`${good}token.algorithms=RS256,HS256`, /token\.algorithms: "HS256" is not an allowed/],
  [`${good}token.algorithms=none`, /token\.algorithms: "none" is not an allowed/],
  [`${good}token.claims=`, /token\.claims: names no claim/],
];

for (const [text, problem] of wrong) {
  test(`refused: ${problem.source.replaceAll("\\", "")}`, () => {
    assert.throws(
      () => parseConfig({ text }),
      (error) => error instanceof ConfigError && problem.test(error.message),
    );
  });
}
