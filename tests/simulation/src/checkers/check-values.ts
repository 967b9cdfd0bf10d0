import { ACCOUNTS, COUNTERS, FIRST_BALANCE, numberIn } from "../workload/actions.ts";
import type { History, Operation } from "../workload/history.ts";
import { describeOperation } from "./check-writes.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { violation } from "./violation.ts";

/**
 * Checks application-level invariants using only the clients' records: counters lose no increment, transfers preserve
 * the total balance, and sequence numbers are unique and increasing.
 */
export function checkValues(history: History, committedHistory: CommittedHistory): void {
  const acknowledged = history.operations.filter(({ outcome }) => outcome === "ok");
  checkCounters(acknowledged, committedHistory);
  checkSums(acknowledged, committedHistory);
  checkSequences(acknowledged, committedHistory);
}

/** Checks that no increment was lost: no two increments may have set a counter to the same number. */
function checkCounters(acknowledged: readonly Operation[], committedHistory: CommittedHistory): void {
  const setters = new Map<string, Operation>();
  for (const operation of acknowledged) {
    if (operation.kind !== "setData" || !COUNTERS.includes(operation.path)) continue;
    const key = `${operation.path} = ${numberIn(operation.data)}`;
    const other = setters.get(key);
    if (other !== undefined) {
      const message = `${key} was set by ${describeOperation(other)} and by ${describeOperation(operation)}`;
      committedHistory.report(violation("no update is lost", message, operation.path));
    }
    setters.set(key, operation);
  }
}

function checkSums(acknowledged: readonly Operation[], committedHistory: CommittedHistory): void {
  for (const operation of acknowledged) {
    const isAudit = operation.kind === "multiRead" && operation.paths.join() === ACCOUNTS.join();
    if (!isAudit || operation.reads.some((read) => read === null)) continue;
    const sum = operation.reads.reduce((total, read) => total + numberIn(read?.data ?? ""), 0);
    if (sum === ACCOUNTS.length * FIRST_BALANCE) continue;
    const message = `${describeOperation(operation)} found ${sum} instead of ${ACCOUNTS.length * FIRST_BALANCE}`;
    committedHistory.report(violation("a multi is atomic", message, ...ACCOUNTS));
  }
}

function checkSequences(acknowledged: readonly Operation[], committedHistory: CommittedHistory): void {
  const creates = acknowledged.filter((operation) => operation.sequential);
  const creators = new Map<string, Operation>();
  for (const operation of creates) {
    const other = creators.get(operation.createdPath);
    if (other !== undefined) {
      const message = `${operation.createdPath} was given to ${describeOperation(other)} and to ${describeOperation(operation)}`;
      committedHistory.report(violation("sequence numbers are unique", message, operation.createdPath));
    }
    creators.set(operation.createdPath, operation);
  }
  checkIncreasing(creates, committedHistory);
}

/**
 * Checks that sequence numbers increase: a create that starts after another one has returned must get a higher number.
 */
function checkIncreasing(creates: readonly Operation[], committedHistory: CommittedHistory): void {
  const byReturn = [...creates].sort((a, b) => a.order - b.order);
  const byCall = [...creates].sort((a, b) => a.index - b.index);
  const highest = new Map<string, Operation>();
  let at = 0;
  for (const operation of byCall) {
    for (; at < byReturn.length && (byReturn[at] as Operation).returnedMs < operation.invokedMs; at++) {
      const earlier = byReturn[at] as Operation;
      const known = highest.get(earlier.path);
      if (known === undefined || known.createdPath < earlier.createdPath) highest.set(earlier.path, earlier);
    }
    const before = highest.get(operation.path);
    if (before === undefined || before.createdPath < operation.createdPath) continue;
    const message = `${describeOperation(operation)} was given ${operation.createdPath} after ${before.createdPath} had been given`;
    committedHistory.report(violation("sequence numbers increase", message, operation.createdPath));
  }
}
