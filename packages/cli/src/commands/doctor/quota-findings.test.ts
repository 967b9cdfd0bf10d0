import assert from "node:assert/strict";
import { test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "../../shell/testing/run-script.ts";
import { examineQuotas } from "./quota-findings.ts";

const BYTES = "/a/b uses 3 of 2 bytes.";

for (const [settings, isWarned, evidence] of [
  [{ enforceQuota: true }, false, []],
  [{}, true, ["/a/b uses 1 of 5 nodes.", BYTES]],
  [{ extensionsEnabled: false }, false, [BYTES]],
] as const) {
  test(`with ${JSON.stringify(settings)}, setquota and doctor say what they know about enforcement`, async () => {
    await using server = await TestServer.start({ settings });
    const zk = await server.connect();
    const soft = await runShellScript(server, ["create /a", "create /a/b abc", "setquota -n 9 /a/b"]);
    assert.doesNotMatch(soft.err, /enforceQuota/);
    assert.deepEqual(await examineQuotas(zk, 100), []);
    const { code, err } = await runShellScript(server, ["setquota -N 5 -B 2 /a/b"]);
    assert.deepEqual([code, err.includes("enforceQuota=true")], [0, isWarned]);
    const findings = await examineQuotas(zk, 100);
    assert.deepEqual(
      findings.flatMap((finding) => finding.evidence),
      evidence,
    );
  });
}
