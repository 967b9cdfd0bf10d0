import assert from "node:assert/strict";
import { test } from "node:test";
import { stubFetch } from "../testing/fixtures.ts";
import { isReachable, request } from "./request.ts";

test("an error response becomes an error with its status, code and detail", async (t) => {
  stubFetch(t, () => Response.json({ code: "NONODE", detail: "no /a" }, { status: 404 }));
  await assert.rejects(request("GET", "/"), { status: 404, code: "NONODE", message: "no /a" });
});

test("an error page from a proxy is reported by its status", async (t) => {
  stubFetch(t, () => new Response("<html>", { status: 413 }));
  await assert.rejects(request("GET", "/"), { code: "", message: /status 413/ });
});

test("a proxy's 503 marks the gateway unreachable, and the gateway's own does not", async (t) => {
  stubFetch(t, (url) => (url === "/proxy" ? new Response("", { status: 503 }) : Response.json({}, { status: 503 })));
  await assert.rejects(request("GET", "/proxy"), { code: "UNREACHABLE" });
  assert.equal(isReachable.value, false);
  await assert.rejects(request("GET", "/gateway"), { status: 503 });
  assert.equal(isReachable.value, true);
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
