import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { collectLogs, silentLogger } from "@vivarium/core/runtime";
import { createTempDirectory, searchableText } from "@vivarium/test-support";
import { ConfigError } from "../config/index.ts";
import { loadAuthProviders } from "./load-auth-providers.ts";

const provider = (scheme: string): string => `export const createAuthProvider = (settings) => ({
  scheme: ${scheme}, isAuthenticated: true, authenticate() {}, isValid() {}, matches() {}, userName() {},
});`;

test("providers are loaded in order from the working directory, and receive the settings", async () => {
  const directory = createTempDirectory();
  const installed = join(directory, "node_modules", "@me", "auth");
  await mkdir(installed, { recursive: true });
  await writeFile(join(installed, "package.json"), '{"name":"@me/auth","type":"module","exports":"./index.js"}');
  await writeFile(join(installed, "index.js"), provider('settings.get("my.scheme")'));
  await writeFile(join(directory, "local.mjs"), provider('"local"'));
  const given = new Map([["my.scheme", "mine"]]);
  const authProviders = [
    { key: "1", module: "@me/auth" },
    { key: "2", module: "./local.mjs" },
  ];
  const providers = await loadAuthProviders({ authProviders, given, file: "zoo.cfg" }, silentLogger, directory);
  assert.deepEqual(
    providers.map(({ scheme }) => scheme),
    ["mine", "local"],
  );
});

test("the error names a module that is missing, broken or not a provider", async () => {
  const directory = createTempDirectory();
  await writeFile(join(directory, "other.mjs"), "export const something = 1;");
  await writeFile(join(directory, "empty.mjs"), "export const createAuthProvider = () => ({ scheme: 'x' });");
  await writeFile(join(directory, "throws.mjs"), "throw new TypeError('broken');");
  await writeFile(
    join(directory, "unset.mjs"),
    "export const createAuthProvider = () => { throw new Error('no key'); };",
  );
  const cases: readonly [string, RegExp][] = [
    [
      "no-such-module",
      /^zoo\.cfg: authProvider\.7: "no-such-module" cannot be loaded.* Run npm install no-such-module/s,
    ],
    ["./missing.mjs", /cannot be loaded/],
    ["./other.mjs", /does not export createAuthProvider/],
    ["./empty.mjs", /is not an AuthProvider/],
    ["./unset.mjs", /failed to initialize: Error: no key/],
    ["./throws.mjs", /cannot be loaded: broken/],
  ];
  for (const [module, expected] of cases) {
    const config = { authProviders: [{ key: "7", module }], given: new Map<string, string>(), file: "zoo.cfg" };
    await assert.rejects(
      loadAuthProviders(config, silentLogger, directory),
      (error) => error instanceof ConfigError && expected.test(error.message),
      module,
    );
  }
});

test("a provider that throws or returns a promise authenticates no client and leaks no secret", async () => {
  const directory = createTempDirectory();
  const methods = (body: string) =>
    ["authenticate(auth)", "isValid(auth)", "matches(auth)", "userName(auth)"]
      .map((head) => `${head} { ${body} }`)
      .join();
  const text = (body: string, extraMembers = "") =>
    `export const createAuthProvider = () => ({ scheme: "x", isAuthenticated: true, ${extraMembers} ${methods(body)} });`;
  await writeFile(
    join(directory, "throws.mjs"),
    text("JSON.parse(auth);", "async authenticateAsync(auth) { JSON.parse(auth); },"),
  );
  await writeFile(join(directory, "late.mjs"), text("return Promise.resolve(true);"));
  const { records, logger } = collectLogs();
  for (const module of ["./throws.mjs", "./late.mjs"]) {
    const config = { authProviders: [{ key: "1", module }], given: new Map<string, string>(), file: "zoo.cfg" };
    const [x] = await loadAuthProviders(config, logger, directory);
    assert.ok(x);
    const auth = new TextEncoder().encode("hush");
    const results = [x.authenticate(auth, { remoteAddress: "" }), x.isValid("hush"), x.matches("hush", "hush")];
    assert.deepEqual(results, [undefined, false, false], module);
    assert.equal(await x.authenticateAsync?.(auth, { remoteAddress: "" }), undefined);
  }
  assert.equal(records.length, 4);
  assert.match(JSON.stringify(records[0]?.fields), /"scheme":"x","error":"SyntaxError","at":".*"/);
  assert.doesNotMatch(searchableText(records), /hush/);
});
