// Applications bundle and minify the packages, which renames their classes.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { compileFunction } from "node:vm";
import { buildSync } from "esbuild";
import { root } from "./setup.mjs";

/**
 * Returns the exports of a minified bundle of `contents`.
 * @returns {Record<string, any>}
 */
function loadMinified(contents) {
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: root },
    bundle: true,
    minify: true,
    platform: "node",
    external: ["koffi"],
    write: false,
    logLevel: "error",
  });
  const module = { exports: {} };
  compileFunction(outputFiles[0].text, ["module", "require"])(module, createRequire(import.meta.url));
  return module.exports;
}

for (const specifier of ["@vivarium/client", "@vivarium/recipes"]) {
  test(`the errors of ${specifier} keep their names in a minified bundle`, () => {
    const exports = loadMinified(`export * from "${specifier}";`);
    const classes = Object.entries(exports).filter(([, value]) => value.prototype instanceof Error);
    assert.ok(classes.length > 0);
    for (const [name, ErrorClass] of classes) assert.equal(new ErrorClass("/path", {}).name, name);
  });
}

test("an aborted call fails with an AbortError that is not a timeout, in a bundle that does not import the class", async () => {
  const { connect, ErrorCode, OperationTimeoutError } = loadMinified(
    'export { connect, ErrorCode, OperationTimeoutError } from "@vivarium/client";',
  );
  const error = await connect("127.0.0.1:1", { signal: AbortSignal.abort() }).catch((reason) => reason);
  assert.match(error.stack, /^AbortError: ABORTED in /);
  assert.ok(!(error instanceof OperationTimeoutError));
  assert.ok(!Object.values(ErrorCode).includes(error.code));
});
