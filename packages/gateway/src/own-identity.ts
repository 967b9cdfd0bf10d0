import { randomUUID } from "node:crypto";
import {
  AuthFailedError,
  SessionClosedRequireSaslAuthError,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import type { Accounts } from "./accounts.ts";
import { type Caller, UNKNOWN_ADDRESS } from "./http/callers.ts";
import { Problem } from "./problem.ts";

const IS_SUPERUSER =
  "The gateway's own certificate or login is the superuser's, so every caller could bypass all ACLs. Give the gateway an identity that was issued for it alone.";

const MAY_BE_SUPERUSER =
  "This session is the superuser's, either by your credentials or by the gateway's own certificate or login. Send one request as an ordinary user first. If that fails too, give the gateway an identity that was issued for it alone.";

const GATEWAY: Caller = { address: UNKNOWN_ADDRESS, security: undefined, isSecure: false };

/**
 * The certificate or login with which a standalone gateway connects. All callers share it, so the gateway serves no data
 * until the servers have said that it is not the superuser's. They may be unreachable when the gateway starts.
 */
export class OwnIdentity {
  readonly #accounts: Accounts;
  readonly #madeUpLogin = `Basic ${btoa(`gateway:${randomUUID()}`)}`;
  readonly #refusal = Promise.withResolvers<string>();
  /** Undefined until a check starts, and after one that had no result. */
  #isSuperuser: Promise<boolean | undefined> | undefined;
  #isCleared = false;

  constructor(accounts: Accounts) {
    this.#accounts = accounts;
  }

  /** Resolves with the reason if the identity is the superuser's. */
  get refusal(): Promise<string> {
    return this.#refusal.promise;
  }

  /**
   * Resolves if a caller may use the identity.
   * @param callerSession returns the caller's session, which is asked if the servers refuse the gateway's own
   * @throws Problem 503 for the superuser, or ZooKeeperError if no server answers or the servers refuse the caller
   */
  async check(callerSession?: () => ZooKeeper): Promise<void> {
    if (this.#isCleared) return;
    this.#isSuperuser ??= this.#ask();
    const result = await this.#isSuperuser;
    if (result === true) {
      this.#refusal.resolve(IS_SUPERUSER);
      throw new Problem(503, IS_SUPERUSER);
    }
    if (result === undefined) {
      if (callerSession === undefined) return;
      // The servers do not say which credentials make a session the superuser's, so this is no reason to exit.
      if (await hasSuperuserId(callerSession())) throw new Problem(503, MAY_BE_SUPERUSER);
    }
    this.#isCleared = true;
  }

  async #ask(): Promise<boolean | undefined> {
    try {
      // Servers that require a digest login accept a made-up one, which any caller can send.
      const result =
        (await isSuperuser(this.#accounts.anonymous.zk)) ??
        (await isSuperuser(this.#accounts.of(this.#madeUpLogin, GATEWAY).zk));
      if (result === undefined) this.#isSuperuser = undefined;
      return result;
    } catch (error) {
      this.#isSuperuser = undefined;
      throw error;
    }
  }
}

/** Returns undefined if the servers answer only callers that bring other credentials. @throws ZooKeeperError */
async function isSuperuser(zk: ZooKeeper): Promise<boolean | undefined> {
  try {
    return await hasSuperuserId(zk);
  } catch (error) {
    if (error instanceof SessionClosedRequireSaslAuthError || error instanceof AuthFailedError) return undefined;
    throw error;
  }
}

/** @throws ZooKeeperError */
export async function hasSuperuserId(zk: ZooKeeper): Promise<boolean> {
  try {
    return (await zk.whoAmI()).some(({ authScheme }) => authScheme === "super");
  } catch (error) {
    // Apache ZooKeeper before 3.7 cannot tell.
    if (error instanceof UnimplementedError) return false;
    throw error;
  }
}
