import { hash } from "node:crypto";
import { ExtendedOp, parentPath } from "@vivarium/core/protocol";
import type { RateRule } from "../config/index.ts";
import type { ClientConnection } from "../connections/index.ts";
import { isWrite } from "../requests/index.ts";
import { identityOf, MAX_KEPT_CHARS, nameOf, type PathOperation } from "./request-hook.ts";

const BURST_MS = 1000;

/**
 * One rateLimit.X rule and its usage, tracked with the generic cell rate algorithm (GCRA). Usage is kept per account:
 * one identity, or all clients together if the rule names no identity. Each account stores one number: the time at
 * which its admitted requests would have finished at the rule's rate. Bursts of one second's worth are allowed.
 */
export class Rate {
  readonly rule: RateRule;
  readonly #costMs: number;
  readonly #prefix: string;
  /** The GCRA theoretical arrival time of each recently active account. */
  readonly #arrivalTimesMs = new Map<string, number>();
  /** Caches the account by `authInfo` array. A connection gets a new array whenever it adds an identity. */
  readonly #accounts = new WeakMap<object, { account: string | undefined }>();
  #sweptMs = 0;

  constructor(rule: RateRule) {
    this.rule = rule;
    this.#costMs = 1000 / rule.perSecond;
    this.#prefix = rule.below === "/" ? "" : `${rule.below}/`;
  }

  /** The account to charge for a request; undefined if the rule does not apply. */
  accountOf(connection: ClientConnection, type: number): string | undefined {
    if (this.rule.of === (isWrite(type) ? "reads" : "writes")) return undefined;
    let cached = this.#accounts.get(connection.authInfo);
    if (cached === undefined) {
      cached = { account: accountFor(this.rule.identity, connection) };
      this.#accounts.set(connection.authInfo, cached);
    }
    return cached.account;
  }

  /** Counts the operations that reach the rule's subtree. */
  count(operations: readonly PathOperation[]): number {
    let count = 0;
    for (const operation of operations) if (this.#isReachedBy(operation)) count++;
    return count;
  }

  #isReachedBy({ type, path }: PathOperation): boolean {
    const { below } = this.rule;
    if (path.startsWith(this.#prefix) || path === below) return true;
    if (type === ExtendedOp.listWithData) return (path === "/" ? "" : path) === parentPath(below);
    return type === ExtendedOp.removeRecursive && (path === "/" || below.startsWith(`${path}/`));
  }

  /** The time until the account may send another request. */
  waitMs(account: string, nowMs: number): number {
    return Math.max(0, (this.#arrivalTimesMs.get(account) ?? nowMs) - nowMs + this.#costMs - BURST_MS);
  }

  charge(account: string, count: number, nowMs: number): void {
    const accounts = this.#arrivalTimesMs;
    accounts.set(account, Math.max(nowMs, accounts.get(account) ?? nowMs) + count * this.#costMs);
    if (nowMs - this.#sweptMs < BURST_MS) return;
    this.#sweptMs = nowMs;
    for (const [idleAccount, arrivalTimeMs] of accounts) if (arrivalTimeMs < nowMs) accounts.delete(idleAccount);
  }
}

function accountFor(identityPattern: RateRule["identity"], connection: ClientConnection): string | undefined {
  if (identityPattern === undefined) return "";
  const identity =
    identityPattern === "*"
      ? identityOf(connection)
      : connection.authInfo.find((id) => identityPattern === `${id.scheme}:*` || identityPattern === nameOf(id));
  if (identity === undefined) return undefined;
  // Include the password hash: any client can claim to be digest:bob, and must not use up Bob's rate.
  const account = `${identity.scheme}:${identity.id}`;
  // A long name must not be the key of a Map. It is shortened once, whereas a PathMap would hash it for every request.
  return account.length > MAX_KEPT_CHARS ? hash("sha256", account) : account;
}
