import assert from "node:assert/strict";
import { test } from "node:test";
import { stubFetch } from "../testing/fixtures.ts";
import { isReachable, request } from "./request.ts";

test("an error response becomes an error with its status, code and detail", async (t) => {
  stubFetch(t, () => Response.json({ code: "NONODE", detail: "no /a" }, { status: 404 }));
  await assert.rejects(request("GET", "/"), { status: 404, code: "NONODE", message: "no /a" });
});

test("an error page from a proxy is reported by its status", async (t) => {
  stubFetch(t, () => new Response("<html>", { status: 502 }));
  await assert.rejects(request("GET", "/"), { code: "", message: /status 502/ });
});

test("a network failure marks the gateway unreachable until the next response, and an abort does not", async (t) => {
  let failure: Error | undefined = new DOMException("", "AbortError");
  stubFetch(t, () => {
    if (failure !== undefined) throw failure;
    return new Response();
  });
  await assert.rejects(request("GET", "/"), { name: "AbortError" });
  assert.equal(isReachable.value, true);
  failure = new TypeError("fetch failed");
  await assert.rejects(request("GET", "/"), { code: "UNREACHABLE" });
  assert.equal(isReachable.value, false);
  failure = undefined;
  await request("GET", "/");
  assert.equal(isReachable.value, true);
});
