import { decode, record } from "@vivarium/core/jute";
import {
  Create2Response,
  CreateResponse,
  ErrorCode,
  MultiResponse,
  type MultiResult,
  OpCode,
  StatResponse,
} from "@vivarium/core/protocol";
import type { Reply } from "@vivarium/test-support";
import { type ExpectedReply, type Outcome, statDifference } from "./model.ts";
import type { Change, Operation } from "./operation.ts";
import { InvariantViolation } from "./reconcile.ts";

const NOTHING = record({});

/**
 * Compares a reply with the model's prediction: error codes, paths, Stats, and each result of a multi.
 *
 * @throws InvariantViolation at the first difference.
 */
export function checkReply({ action }: Operation, expected: ExpectedReply, reply: Reply): void {
  if (action.kind === "closeSession") {
    decode(NOTHING, reply.body);
    return;
  }
  if (action.kind === "multi") {
    const results = decode(MultiResponse, reply.body);
    if (results.length !== action.changes.length)
      throw new InvariantViolation(`multi: ${results.length} results, expected ${action.changes.length}`);
    for (const [index, result] of results.entries()) {
      checkResult(
        action.changes[index] as Change,
        expected.outcomes[index] as Outcome,
        result,
        expected.err !== ErrorCode.OK,
      );
    }
    return;
  }
  if (reply.err !== expected.err) {
    throw new InvariantViolation(`${action.kind} ${action.path}: error ${reply.err}, expected ${expected.err}`);
  }
  if (reply.err !== ErrorCode.OK) return;
  checkSuccess(action, expected.outcomes[0] as Outcome, readSuccess(action, reply));
}

interface Success {
  path?: string;
  stat?: StatResponse["stat"];
}

function readSuccess(change: Change, reply: Reply): Success {
  if (change.kind === "create")
    return change.withStat ? decode(Create2Response, reply.body) : decode(CreateResponse, reply.body);
  return change.kind === "setData" ? decode(StatResponse, reply.body) : decode(NOTHING, reply.body);
}

function checkResult(change: Change, outcome: Outcome, result: MultiResult, failed: boolean): void {
  if (!failed && result.type !== OpCode.error) {
    checkSuccess(change, outcome, result as Success);
    return;
  }
  const err = result.type === OpCode.error ? result.err : ErrorCode.OK;
  if (!failed || err !== outcome.err) {
    throw new InvariantViolation(`multi: ${change.kind} ${change.path}: error ${err}, expected ${outcome.err}`);
  }
}

function checkSuccess(change: Change, outcome: Outcome, { path, stat }: Success): void {
  if (!("node" in outcome)) return;
  const label = `${change.kind} ${change.path}`;
  if (path !== undefined && path !== outcome.path)
    throw new InvariantViolation(`${label}: ${path}, expected ${outcome.path}`);
  if (stat === undefined) return;
  const mismatch = statDifference(stat, outcome.node, outcome.numChildren, new Map());
  if (mismatch !== undefined) throw new InvariantViolation(`${label}: ${mismatch}`);
}
