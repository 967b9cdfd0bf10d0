import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { SignIns } from "./sign-ins.ts";

const HOUR_MS = 3_600_000;
const anna = { user: "anna", authorization: "Bearer token" };

test("a sign-in expires after twelve idle hours, and each request extends it", () => {
  let nowMs = 0;
  const budget = new MemoryBudget();
  const signIns = new SignIns(10, () => nowMs, budget);
  const cookie = signIns.open("client", anna, false);
  const users = [11, 11, 13].map((hours) => {
    nowMs += hours * HOUR_MS;
    return signIns.find(cookie)?.user;
  });
  assert.deepEqual([users, budget.usedBytes], [["anna", "anna", undefined], 0]);
});

test("the cookie is Secure only over HTTPS", () => {
  const signIns = new SignIns(10, () => 0, new MemoryBudget());
  assert.match(signIns.open("client", anna, true), /; Secure/);
  assert.doesNotMatch(signIns.open("client", anna, false), /; Secure/);
});
