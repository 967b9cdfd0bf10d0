import { writeFileSync } from "node:fs";
import process from "node:process";
import { Transform } from "node:stream";
import type { TestEvent } from "node:test/reporters";

/**
 * A node:test reporter that creates the file named by INTEROP_PASS_FILE when a test passes. It writes synchronously,
 * because `--test-force-exit` can end the process before a reporter's destination file is flushed.
 */
// biome-ignore lint/style/noDefaultExport: node:test loads the default export of a reporter
export default new Transform({
  writableObjectMode: true,
  transform({ type, data }: TestEvent, _encoding, done) {
    // Node.js reports a file without tests as one passing test, named after the file.
    const hasPassed = type === "test:pass" && data.skip === undefined && !data.name.endsWith(".test.mjs");
    if (hasPassed) writeFileSync(process.env["INTEROP_PASS_FILE"] ?? "", "");
    done();
  },
});
