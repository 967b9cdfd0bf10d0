import assert from "node:assert/strict";
import { test } from "node:test";
import { UsageError } from "../command-line.ts";
import { readAdminUrl } from "./admin-url.ts";

for (const url of ["http://zk1:8080", "https://[::1]:8080/commands", "http://user:1@10.0.0.1"]) {
  test(`${url} is the URL of an admin server`, () => assert.equal(readAdminUrl(url), url));
}

for (const [url, expected] of [
  ["http://8080", /localhost:8080/],
  ["http://user:SECRET@10.1:8080/commands", /10\.0\.0\.1/],
  ["http:8080", /such as/],
  ["http:///8080", /such as/],
  ["http://user:SECRET", /such as/],
  ["http://user:12/SECRET@zk1", /such as/],
] as const) {
  test(`${url} is refused without its password`, () => {
    assert.throws(
      () => readAdminUrl(url),
      (error) => error instanceof UsageError && expected.test(error.message) && !error.message.includes("SECRET"),
    );
  });
}
