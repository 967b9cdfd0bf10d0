// Secret-based session passwords, and which passwords each migration step issues and accepts.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { sessionPassword } from "@vivarium/core/protocol";
import { createTempDirectory } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const steps = [
  { passwords: "computed", issuesComputed: true, acceptsComputed: true },
  { passwords: "both", issuesComputed: false, acceptsComputed: true },
  { passwords: "secret", issuesComputed: false, acceptsComputed: false },
];

test("passwords derived from a secret survive a restart and differ from computed passwords", async () => {
  const directory = createTempDirectory();
  const file = join(directory, "secret");
  await writeFile(file, `${"s".repeat(32)}\n`);
  const bed = await TestBed.start({ "session.secretFile": file }, { readsFiles: true });
  const secret = (await bed.client()).session;
  for (const { passwords, issuesComputed, acceptsComputed } of steps) {
    await bed.stop();
    bed.settings = { "session.secretFile": file, "session.passwords": passwords };
    await bed.start();
    const { sessionId, passwd } = (await bed.client()).session;
    const computed = sessionPassword(sessionId);
    assert.equal(Buffer.compare(passwd ?? computed, computed) === 0, issuesComputed, passwords);
    const resumed = async (session: object) =>
      ((await (await bed.connect()).handshake(session))?.sessionId ?? 0n) !== 0n;
    assert.equal(await resumed({ sessionId, passwd: computed }), acceptsComputed, passwords);
    assert.equal(await resumed(secret), true, "a password issued before the restart is accepted");
    assert.equal(await resumed({ sessionId, passwd: secret.passwd }), false, "another session's password is refused");
  }
  await bed.stop();
});
