// Passwords of sessions that nobody can compute, and the way of an ensemble to them: who is let in by which one.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { sessionPassword } from "@vivarium/core/protocol";
import { TestBed } from "../service/testing/test-bed.ts";

const steps = [
  { passwords: "computed", givesComputed: true, takesComputed: true },
  { passwords: "both", givesComputed: false, takesComputed: true },
  { passwords: "secret", givesComputed: false, takesComputed: false },
];

test("a secret makes passwords that another start knows again, and that nobody can compute", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "vivarium-session-"));
  t.after(() => rm(directory, { recursive: true }));
  const file = join(directory, "secret");
  await writeFile(file, `${"s".repeat(32)}\n`);
  const bed = await TestBed.start({ "session.secretFile": file }, { readsFiles: true });
  const secret = (await bed.client()).session;
  for (const { passwords, givesComputed, takesComputed } of steps) {
    await bed.stop();
    bed.settings = { "session.secretFile": file, "session.passwords": passwords };
    await bed.start();
    const { sessionId, passwd } = (await bed.client()).session;
    const computed = sessionPassword(sessionId);
    assert.equal(Buffer.compare(passwd ?? computed, computed) === 0, givesComputed, passwords);
    const resumed = async (session: object) => ((await (await bed.connect()).hello(session))?.sessionId ?? 0n) !== 0n;
    assert.equal(await resumed({ sessionId, passwd: computed }), takesComputed, passwords);
    assert.equal(await resumed(secret), true, "it was given before");
    assert.equal(await resumed({ sessionId, passwd: secret.passwd }), false, "it is another session's");
  }
  await bed.stop();
});
