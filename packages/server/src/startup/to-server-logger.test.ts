import assert from "node:assert/strict";
import { test } from "node:test";
import { searchableText } from "@vivarium/test-support";
import { toServerLogger } from "./to-server-logger.ts";

test("the logger of an embedded server gets URLs without their passwords", () => {
  const calls: unknown[] = [];
  const log = (...args: unknown[]) => void calls.push(args);
  const logger = toServerLogger({ debug: log, info: log, warn: log, error: log });
  logger.warn("could not export", { endpoint: "https://user:hunter2@collector/v1" });
  assert.match(searchableText(calls), /@collector\/v1/);
  assert.doesNotMatch(searchableText(calls), /hunter2/);
});
