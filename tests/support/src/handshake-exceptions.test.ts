import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import process from "node:process";
import { test } from "node:test";

const imports = `
  import { HANDSHAKE_EXCEPTION_MESSAGE, handshakeExceptions } from "${import.meta.resolve("@vivarium/core/runtime")}";
  import { checkServerOutput, failOnHandshakeExceptions } from "${import.meta.resolve("./handshake-exceptions.js")}";`;

for (const [about, script, exitCode] of [
  ["no exception", `failOnHandshakeExceptions(); checkServerOutput("serving clients");`, 0],
  ["an exception in the same process", "failOnHandshakeExceptions(); handshakeExceptions.count++;", 1],
  ["an exception in a server's log", "checkServerOutput(HANDSHAKE_EXCEPTION_MESSAGE);", 1],
] as const) {
  test(`a suite that has passed exits with code ${exitCode} after ${about}`, () => {
    const args = ["--input-type=module", "--eval", `${imports} ${script} process.exit(0);`];
    assert.equal(spawnSync(process.execPath, args).status, exitCode);
  });
}
