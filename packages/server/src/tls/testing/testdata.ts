import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The path of a file of `testdata`, seen from where tests are built. */
export function testdata(name: string): string {
  return fileURLToPath(new URL(`../../../src/tls/testdata/${name}`, import.meta.url));
}

export function readTestdata(name: string): Buffer {
  return readFileSync(testdata(name));
}
