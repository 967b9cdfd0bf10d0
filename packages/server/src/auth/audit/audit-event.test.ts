import assert from "node:assert/strict";
import { test } from "node:test";
import { apacheFormat, jsonFormat } from "./audit-event.ts";

test("CVE-2026-84439: a user name or an ACL cannot forge a field or a line of the audit log", () => {
  const forged = "x\tresult=success\nsession=0x1";
  const event = { user: forged, operation: "setAcl", acl: forged, result: "failure" } as const;
  const escaped = "x\\u0009result=success\\u000asession=0x1";
  assert.deepEqual(apacheFormat(event, 0).split("Slf4jAuditLogger: ")[1]?.split("\t"), [
    `user=${escaped}`,
    "operation=setAcl",
    `acl=${escaped}`,
    "result=failure\n",
  ]);
  assert.deepEqual(JSON.parse(jsonFormat(event, 0)), { time: "1970-01-01T00:00:00.000Z", ...event });
});
