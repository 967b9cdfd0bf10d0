/** Tests the commands that list children, on a server that refuses getChildren and sends one name per page. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { TestServer } from "@vivarium/testkit";
import { runShellScript } from "../testing/run-script.ts";

setInternalSizes({ childrenPageBytes: 1 });

let server: TestServer;
before(async () => {
  server = await TestServer.start({ settings: { getChildrenMaxBytes: 0 } });
  await server.seed({ "/z/b/y": "1", "/z/b/x": "22", "/z/a": "333" });
});
after(() => server.stop());

const rows: [lines: string[], out: RegExp][] = [
  [["ls /z"], /^\[a, b\]\n$/],
  [["ls -R /z"], /^\/z\n\/z\/a\n\/z\/b\n\/z\/b\/x\n\/z\/b\/y\n$/],
  [["tree /z"], /^\.\n├── a\n├── b\n│ {3}├── x\n│ {3}├── y\n$/],
  [["find /z x"], /^\/z\/b\/x\n$/],
  [["du /z"], /^6\n$/],
  [["child_count /z"], /^\/z\/a: 0\n\/z\/b: 2\n$/],
  [["child_matches /z x"], /^\/z\/b\n$/],
  [["summary /z/b"], /x\n.*y\n$/],
  [["export /z"], /"\/b\/x"/],
  [["cp -R /z /copy", "ls /copy/b", "deleteall /copy", "ls /"], /\[x, y\]\n\[z, zookeeper\]\n$/],
];
for (const [lines, out] of rows) {
  test(`${lines.join("; ")} reads the children in pages`, async () => {
    const outcome = await runShellScript(server, lines);
    assert.match(outcome.out, out, outcome.err + outcome.out);
  });
}
