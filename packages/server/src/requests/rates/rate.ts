import { hash } from "node:crypto";
import { ExtendedOp, parentPath } from "@vivarium/core/protocol";
import type { RateRule } from "../../config/index.ts";
import type { ClientConnection } from "../../connections/index.ts";
import { isSuperuser } from "../../tree/index.ts";
import { identityOf, nameOf, type PathOperation } from "../request-summary.ts";
import { isWrite } from "../routes.ts";

const BURST_MS = 1000;
/** The rate to which the refusals of one account are slowed down. */
const REFUSALS_PER_SECOND = 1000;
/** Refusals are answered in batches of this size, because a pause costs more than a refusal. */
const REFUSALS_PER_PAUSE = 16;
/** Pauses are bounded, so many connections can exceed that rate. They must not be slowed down long after they have stopped. */
const MAX_REFUSAL_DEBT_MS = 2000;
const MAX_ACCOUNT_CHARS = 256;
/** The account of a rule that all clients share. */
export const SHARED = "";

/**
 * One rateLimit.X rule or one tenant's limit, and its usage. Usage is kept per account: one identity, or all clients but
 * the superuser together if the rule names no identity.
 */
export class Rate {
  readonly rule: RateRule;
  readonly #prefix: string;
  readonly #admitted: ArrivalTimes;
  readonly #refused = new ArrivalTimes(REFUSALS_PER_SECOND);
  #refusalsSincePause = 0;
  /** Caches the account by `authInfo` array. A connection gets a new array whenever it adds an identity. */
  readonly #accounts = new WeakMap<object, { account: string | undefined }>();

  constructor(rule: RateRule) {
    this.rule = rule;
    this.#admitted = new ArrivalTimes(rule.perSecond);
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
    return this.#admitted.waitMs(account, nowMs);
  }

  charge(account: string, count: number, nowMs: number): void {
    this.#admitted.charge(account, count, nowMs);
  }

  /** Counts refused requests, and returns how long their connection must pause; usually 0. */
  refuse(account: string, count: number, nowMs: number): number {
    if (this.#refused.waitMs(account, nowMs) < MAX_REFUSAL_DEBT_MS) this.#refused.charge(account, count, nowMs);
    this.#refusalsSincePause += count;
    if (this.#refusalsSincePause < REFUSALS_PER_PAUSE) return 0;
    this.#refusalsSincePause = 0;
    return this.#refused.waitMs(account, nowMs);
  }
}

/**
 * The generic cell rate algorithm (GCRA). Each account stores one number: the time at which its requests would have
 * finished at the rate. Bursts of one second's worth are allowed.
 */
class ArrivalTimes {
  readonly #costMs: number;
  /** The GCRA theoretical arrival time of each recently active account. */
  readonly #arrivalTimesMs = new Map<string, number>();
  #sweptMs = 0;

  constructor(perSecond: number) {
    this.#costMs = 1000 / perSecond;
  }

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
  if (identityPattern === undefined) return isSuperuser(connection.authInfo) ? undefined : SHARED;
  const identity =
    identityPattern === "*"
      ? identityOf(connection)
      : connection.authInfo.find((id) => identityPattern === `${id.scheme}:*` || identityPattern === nameOf(id));
  if (identity === undefined) return undefined;
  // Include the password hash: any client can claim to be digest:bob, and must not use up Bob's rate.
  const account = `${identity.scheme}:${identity.id}`;
  // A long name must not be the key of a Map. It is shortened once, whereas a PathMap would hash it for every request.
  return account.length > MAX_ACCOUNT_CHARS ? hash("sha256", account) : account;
}
