import { appendFileSync } from "node:fs";
import process from "node:process";
import { Transform } from "node:stream";

/**
 * A node:test reporter that appends a JSON line for each test to the file named by INTEROP_RESULT_FILE. It writes
 * synchronously, because `--test-force-exit` can end the process before a reporter's destination file is flushed.
 */
// biome-ignore lint/style/noDefaultExport: node:test loads the default export of a reporter
export default new Transform({
  writableObjectMode: true,
  transform({ type, data }, _encoding, done) {
    if (type === "test:pass" || type === "test:fail") {
      const { name, nesting, skip } = data;
      appendFileSync(process.env.INTEROP_RESULT_FILE, `${JSON.stringify({ name, nesting, skip })}\n`);
    }
    done();
  },
});
