/**
 * One rule rateLimit.X, and what each identity has used of it. An account is one number: the time by which all that was let
 * through would have been, at the rule's rate (the generic cell rate algorithm). A second's worth may come at once.
 */
import type { RateRule } from "../config/index.ts";
import { type ClientConnection, isWrite } from "../service/index.ts";
import { identityOf, nameOf } from "./onlooker.ts";

const BURST_MS = 1000;

export class Rate {
  readonly rule: RateRule;
  readonly #costMs: number;
  readonly #prefix: string;
  /** Only of those who have asked in the last moments. */
  readonly #paidByMs = new Map<string, number>();
  /** By a connection's identities, which are another list whenever it proves one more. */
  readonly #accounts = new WeakMap<object, { account: string | undefined }>();
  #sweptMs = 0;

  constructor(rule: RateRule) {
    this.rule = rule;
    this.#costMs = 1000 / rule.perSecond;
    this.#prefix = rule.below === "/" ? "" : `${rule.below}/`;
  }

  /** Who pays for such a request; undefined where the rule is not about it. */
  accountOf(connection: ClientConnection, type: number): string | undefined {
    if (this.rule.of === (isWrite(type) ? "reads" : "writes")) return undefined;
    let known = this.#accounts.get(connection.authInfo);
    if (known === undefined) {
      known = { account: accountFor(this.rule.who, connection) };
      this.#accounts.set(connection.authInfo, known);
    }
    return known.account;
  }

  /** How many of these lie in its subtree. */
  count(paths: readonly string[]): number {
    let count = 0;
    for (const path of paths) if (path.startsWith(this.#prefix) || path === this.rule.below) count++;
    return count;
  }

  /** Until the account has room for another request. */
  waitMs(account: string, nowMs: number): number {
    return Math.max(0, (this.#paidByMs.get(account) ?? nowMs) - nowMs + this.#costMs - BURST_MS);
  }

  charge(account: string, count: number, nowMs: number): void {
    const accounts = this.#paidByMs;
    accounts.set(account, Math.max(nowMs, accounts.get(account) ?? nowMs) + count * this.#costMs);
    if (nowMs - this.#sweptMs < BURST_MS) return;
    this.#sweptMs = nowMs;
    for (const [one, paidByMs] of accounts) if (paidByMs < nowMs) accounts.delete(one);
  }
}

function accountFor(who: RateRule["who"], connection: ClientConnection): string | undefined {
  if (who === undefined) return "";
  const found =
    who === "*"
      ? identityOf(connection)
      : connection.authInfo.find((id) => who === `${id.scheme}:*` || who === nameOf(id));
  // With the hash: anybody may call himself digest:bob, and must not use up what is Bob's.
  return found && `${found.scheme}:${found.id}`;
}
